package persistence

import (
	"bytes"
	"cmp"
	"errors"
	"io"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A compactReader reads a compact increment. It tells a torn tail from damage as aofReader describes.
type compactReader struct {
	*aofReader
	header  fileHeader
	decoder decoder
	replay  replay
}

// readFileHeader is parseFileHeader for a file. An error of the disk is a readError.
func readFileHeader(file vfs.File) (fileHeader, error) {
	head := make([]byte, fileHeaderBytes)
	n, err := file.ReadAt(head, 0)
	if n < len(head) && !errors.Is(err, io.EOF) {
		return fileHeader{}, readError{err}
	}
	return parseFileHeader(head[:n])
}

// all reads the file to its end, or to a torn tail. Everything up to whole is then intact.
func (r *compactReader) all() error {
	var err error
	switch r.header, err = readFileHeader(r.file); {
	case err == errEnd: // no crash leaves that, but it is cut as any other file would be
		r.loaded.TornIn = "its header"
		return nil
	case errors.Is(err, errLaterVersion):
		return &DamageError{File: r.path, Reason: err.Error(), Advice: adviceStop, later: true}
	case err != nil:
		return r.refuse(err)
	}
	r.offset, r.whole = int64(fileHeaderBytes), int64(fileHeaderBytes)
	r.applier.Shadow.source, r.applier.Renamed = anySource, nil
	defer func() { r.applier.Renamed = r.options.Renamed }()
	r.replay = replay{loaded: r.loaded, applier: r.applier, at: r.history.times()}
	r.history.undatedNanos = 0
	err = r.clock(r.header.clockNanos, 1, func(int64) {})
	var unreadable error
	for err == nil && r.whole < r.size {
		var header blockHeader
		var records []byte
		if header, records, unreadable = r.nextBlock(); unreadable != nil {
			break
		}
		if err = r.apply(header, records); err == nil {
			r.whole = r.at()
		}
	}
	if err = cmp.Or(err, r.replay.drain()); err != nil { // in a block that was written like this
		return r.refuse(err)
	}
	if unreadable != nil {
		return r.judge(unreadable)
	}
	return nil
}

// nextBlock verifies the block that begins here, and steps over it. Its records are valid until the next read.
func (r *compactReader) nextBlock() (header blockHeader, records []byte, err error) {
	if err = r.need(blockHeaderBytes); err != nil {
		return header, nil, err
	}
	if header, err = parseBlockHeader(r.buf[r.pos:]); err != nil {
		return header, nil, err
	}
	if err = r.need(blockHeaderBytes + header.bytes); err != nil {
		return header, nil, err
	}
	block := r.buf[r.pos : r.pos+blockHeaderBytes+header.bytes]
	if !isSound(block, r.header.seed) {
		return header, nil, errBlockChecksum
	}
	r.pos += len(block)
	return header, block[blockHeaderBytes:], nil
}

// apply hands a block's records to the replay.
func (r *compactReader) apply(header blockHeader, records []byte) error {
	if err := r.clock(header.clockNanos, 1, func(int64) {}); err != nil {
		return err
	}
	p := &r.replay
	for r.decoder.begin(records); r.decoder.next(&p.records[p.count]); {
		if p.count++; p.count < len(p.records) {
			continue
		}
		if err := p.drain(); err != nil {
			return err
		}
		r.decoder.reuse()
	}
	return r.decoder.err
}

// judge decides what a block that cannot be read means: nil for a torn tail.
func (r *compactReader) judge(reason error) error {
	if _, ofDisk := errors.AsType[readError](reason); ofDisk {
		return r.refuse(reason)
	}
	var promised, whole int64
	var d decoder
	err := r.eachSoundBlock(r.whole, func(_ int64, header blockHeader, records []byte) {
		promised = max(promised, header.syncedBytes)
		var record decodedRecord
		for d.begin(records); d.next(&record); d.reuse() {
			if record.kind != offsetRecord && record.kind != revisionRecord {
				whole++
			}
		}
	})
	if err != nil || promised > r.whole {
		return r.refuse(cmp.Or(err, reason))
	}
	r.loaded.TornRecords, r.loaded.TornIn = whole, "a batch of commands" // which is dropped as a whole
	return nil
}

// eachSoundBlock searches the file for blocks from an offset on. An error is a readError.
func (r *compactReader) eachSoundBlock(from int64, visit func(offset int64, header blockHeader, records []byte)) error {
	scan := compactReader{aofReader: newAOFReader(r.path, r.file, from, r.size), header: r.header}
	for scan.at() < scan.size {
		offset := scan.at()
		header, records, err := scan.nextBlock()
		if _, ofDisk := errors.AsType[readError](err); ofDisk {
			return err
		}
		switch rest := scan.buf[scan.pos:]; {
		case err == nil:
			visit(offset, header, records)
		case len(rest) < blockHeaderBytes:
			return nil
		default:
			before, _, _ := bytes.Cut(rest[1:], []byte{blockMarker})
			scan.pos += 1 + len(before)
		}
	}
	return nil
}

// lastClock returns the clock of the last block that a load would apply, as far as the end of the file tells.
func lastClock(file vfs.File, size int64, header fileHeader) (clockNanos int64, err error) {
	r := compactReader{aofReader: newAOFReader("", file, 0, size), header: header}
	const unknown = -1
	from, next := size-maxBlockBytes, int64(unknown) // where the next block must begin, since a gap ends a load
	if from <= int64(fileHeaderBytes) {
		from, next = int64(fileHeaderBytes), int64(fileHeaderBytes)
	}
	clockNanos = header.clockNanos
	err = r.eachSoundBlock(from, func(offset int64, h blockHeader, _ []byte) {
		if next == unknown || offset == next {
			clockNanos, next = h.clockNanos, offset+int64(blockHeaderBytes+h.bytes)
		}
	})
	return clockNanos, err
}
