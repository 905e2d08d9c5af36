package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/resp"
)

const (
	// aofInputBytes is the smallest read from a log.
	aofInputBytes = 128 << 10
	// maxAnnotationBytes is the longest line that is accepted as an annotation.
	maxAnnotationBytes = 4096
	// timestampPrefix begins the annotation that Redis writes with aof-timestamp-enabled; Unix seconds follow it.
	timestampPrefix = "#TS:"
)

// errEnd reports that a file ends in the middle of something.
var errEnd = errors.New("it ends in the middle of a command")

// aofReader reads a file of commands, whether they are single or in the blocks of releases up to 1.1.0.
//
// Where reading fails, a file torn by a crash looks the same as a damaged one. What follows tells them apart: a block says how
// much of its file was safe on disk when it was written. If a later block says that the place where reading fails was safe, the
// file is damaged; otherwise the rest is a torn tail, which was never promised to any client. Files without blocks are Redis's,
// and their torn tail is whatever is incomplete at the end.
type aofReader struct {
	path    string
	file    vfs.File
	size    int64
	offset  int64 // of buf[0]
	buf     []byte
	pos     int   // buf[pos:] is still to be read
	whole   int64 // everything before this offset can be kept
	blocks  bool  // it has had a block
	loaded  *Loaded
	history *history
	options LoadOptions
	applier *Applier

	parser resp.Parser
	args   [][]byte

	preloaded int64 // the sink has been told the keys before this offset
	nextKeys  [preloadedKeys][]byte
}

func newAOFReader(path string, file vfs.File, start, size int64) *aofReader {
	return &aofReader{
		path: path, file: file, size: size, offset: start, whole: start,
		parser: resp.Parser{Limits: resp.DefaultLimits()},
	}
}

// at returns the offset of the next byte.
func (r *aofReader) at() int64 { return r.offset + int64(r.pos) }

// fill reads at least one more byte; io.EOF if there is none.
func (r *aofReader) fill() error {
	if r.options.Progress != nil {
		if err := r.options.Progress(r.loaded.doneBytes+r.offset, r.loaded.totalBytes); err != nil {
			return readError{err}
		}
	}
	if r.pos > 0 {
		r.offset += int64(r.pos)
		r.buf = append(r.buf[:0], r.buf[r.pos:]...)
		r.pos = 0
	}
	held := len(r.buf)
	left := r.size - r.offset - int64(held)
	if left <= 0 {
		return io.EOF
	}
	if int64(cap(r.buf)-held) < min(left, aofInputBytes) {
		grown := make([]byte, held, held+int(min(left, int64(held)+2*aofInputBytes)))
		copy(grown, r.buf)
		r.buf = grown
	}
	room := min(int64(cap(r.buf)-held), left)
	n, err := r.file.ReadAt(r.buf[held:held+int(room)], r.offset+int64(held))
	r.buf = r.buf[:held+n]
	if n > 0 {
		return nil
	}
	if !errors.Is(err, io.EOF) {
		err = readError{err}
	}
	return err
}

// need makes sure that n bytes are available; errEnd if the file has no more.
func (r *aofReader) need(n int) error {
	for len(r.buf)-r.pos < n {
		if err := r.fill(); errors.Is(err, io.EOF) {
			return errEnd
		} else if err != nil {
			return err
		}
	}
	return nil
}

// all reads the file to its end, or to a torn tail. Everything up to whole is then intact.
func (r *aofReader) all() error {
	for {
		if !r.applier.InTransaction() {
			r.whole = r.at()
		}
		if err := r.need(1); err == errEnd && !r.applier.InTransaction() {
			return nil
		} else if err != nil {
			return r.judge(err)
		}
		var err error
		switch r.buf[r.pos] {
		case '#':
			err = r.annotation()
		case '*':
			r.applier.Shadow.source = redisSource // our commands are in blocks
			err = r.command(math.MaxInt)
		default:
			err = fmt.Errorf("byte 0x%02x where a command should begin", r.buf[r.pos])
		}
		if err != nil {
			return r.judge(err)
		}
	}
}

// readError wraps errors of the disk, as opposed to faults in the file.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// refuse returns the error that ends a load at this point.
func (r *aofReader) refuse(reason error) error {
	trouble, ofDisk := errors.AsType[readError](reason)
	switch {
	case isRefusal(reason):
		return fmt.Errorf("%s: offset %d: %w", r.path, r.at(), reason)
	case ofDisk:
		return fmt.Errorf("%s: %w", r.path, trouble.error)
	case errors.Is(reason, errClock):
		return &DamageError{File: r.path, Offset: r.at(), Reason: reason.Error(), Advice: adviceClock}
	}
	return &DamageError{File: r.path, Offset: r.whole, Reason: reason.Error(), Advice: adviceDamage}
}

// judge decides what a failure to read at this point means: nil for a torn tail.
func (r *aofReader) judge(reason error) error {
	if _, ofDisk := errors.AsType[readError](reason); ofDisk || isRefusal(reason) || errors.Is(reason, errClock) {
		return r.refuse(reason)
	}
	promised, records, err := r.promisedAfter(r.whole)
	if err != nil {
		return err
	}
	if promised > r.whole || !r.blocks && reason != errEnd {
		return r.refuse(reason)
	}
	r.loaded.TornRecords, r.loaded.TornIn = records, "a command"
	head := make([]byte, len(blockPrefix))
	if n, _ := r.file.ReadAt(head, r.whole); string(head[:n]) == blockPrefix {
		r.loaded.TornIn = "a batch of commands" // which is dropped as a whole
	}
	return nil
}

// annotation reads a line that begins with #, and the block that follows if the line is a block's header.
func (r *aofReader) annotation() error {
	line, err := r.line()
	if err != nil {
		return err
	}
	if header, ok := parseTextHeader(line); ok {
		return r.block(header)
	}
	if bytes.HasPrefix(line, []byte(blockPrefix)) {
		return errors.New("a block's header is wrong")
	}
	if digits, ok := bytes.CutPrefix(line, []byte(timestampPrefix)); ok {
		if seconds, ok := resp.ParseRedisInt(bytes.TrimRight(digits, "\r\n")); ok {
			return r.clock(seconds, nanosPerSecond, r.history.recorded)
		}
	}
	if r.blocks {
		// Among blocks, this is a header that has lost a part. Skipping it would expose the commands of its block.
		return errors.New("an annotation that is neither Redis's nor ours")
	}
	return nil
}

// clock records a clock reading from the file.
func (r *aofReader) clock(clock, unitNanos int64, note func(nanos int64)) error {
	nanos, err := clockNanos(clock, unitNanos)
	switch {
	case err == nil:
		r.loaded.ClockNanos = max(r.loaded.ClockNanos, nanos)
		note(nanos)
	case r.options.AnyClock:
		err = nil
	}
	return err
}

// line reads a line, which is valid until the next call of any method.
func (r *aofReader) line() ([]byte, error) {
	for n := 0; ; {
		rest := r.buf[r.pos:]
		if i := bytes.IndexByte(rest[n:min(len(rest), maxAnnotationBytes)], '\n'); i >= 0 {
			r.pos += n + i + 1
			return rest[:n+i+1], nil
		}
		if n = len(rest); n >= maxAnnotationBytes {
			return nil, fmt.Errorf("an annotation of more than %d bytes", maxAnnotationBytes)
		}
		if err := r.need(n + 1); err != nil {
			return nil, err
		}
	}
}

// block verifies a block and then applies its commands.
func (r *aofReader) block(header textHeader) error {
	if err := r.need(int(header.bytes)); err != nil {
		return err
	}
	end := r.pos + int(header.bytes)
	if !header.covers(r.buf[r.pos:end]) {
		return errBlockChecksum
	}
	if r.applier.InTransaction() {
		return errors.New("a block within a transaction")
	}
	r.blocks = true
	r.applier.Shadow.source = anySource // a Redis may have continued the log
	r.applier.Renamed = nil             // our own log uses the commands' original names
	defer func() { r.applier.Renamed = r.options.Renamed }()
	if err := r.clock(header.clockNanos, 1, func(int64) { r.history.undatedNanos = 0 }); err != nil {
		return err
	}
	for r.pos < end {
		if err := r.command(end); err != nil {
			return err
		}
	}
	return nil
}

// command reads a command that must end before buf[end], or anywhere if there is no such bound.
func (r *aofReader) command(end int) error {
	if end-r.pos < 2 {
		return errors.New("a block ends in the middle of a command")
	}
	if err := r.need(2); err != nil {
		return err
	}
	if c := r.buf[r.pos+1]; r.buf[r.pos] != '*' || c < '1' || c > '9' {
		return errors.New("no command where one should begin")
	}
	for {
		args, n, err := r.parser.Next(r.buf[r.pos:min(end, len(r.buf))], r.args)
		r.args = args[:0]
		switch {
		case err == nil:
			if string(args[0]) == "SET" && r.at() >= r.preloaded {
				r.preload()
			}
			r.pos += n
			if offset, ok := parseOffset(args); ok && r.blocks {
				r.loaded.Stream.Offset = max(r.loaded.Stream.Offset, offset)
				return nil
			}
			if revision, ok := parseRevision(args); ok && r.blocks {
				r.loaded.Revision = r.loaded.Revision.Then(revision)
				return nil
			}
			if end == math.MaxInt { // our blocks have no calls
				r.dateCall(args[0])
			}
			return r.applier.Apply(args, r.history.times())
		case !errors.Is(err, resp.ErrIncomplete):
			r.parser = resp.Parser{Limits: resp.DefaultLimits()}
			return err
		case end < math.MaxInt:
			return errors.New("a block ends in the middle of a command")
		}
		if err := r.need(len(r.buf) - r.pos + 1); err != nil {
			return err
		}
	}
}

// promisedAfter looks for blocks from an offset on. It returns how much of the file the last of them declares safe, and how
// many records they hold.
func (r *aofReader) promisedAfter(from int64) (promisedBytes, records int64, err error) {
	scan := newAOFReader(r.path, r.file, from, r.size)
	scan.loaded = r.loaded
	for {
		i := bytes.Index(scan.buf[scan.pos:], []byte(blockPrefix))
		if i < 0 {
			scan.pos = max(scan.pos, len(scan.buf)-len(blockPrefix)+1)
			if err := scan.need(len(blockPrefix)); err == errEnd {
				return promisedBytes, records, nil
			} else if err != nil {
				return 0, 0, err
			}
			continue
		}
		scan.pos += i
		if err := scan.need(annotationBytes + maxBlockBytes); err != nil && err != errEnd {
			return 0, 0, err
		}
		rest := scan.buf[scan.pos:]
		lineEnd := bytes.IndexByte(rest[:min(len(rest), annotationBytes)], '\n') + 1
		header, ok := parseTextHeader(rest[:lineEnd])
		if ok && header.bytes <= int64(len(rest)-lineEnd) &&
			header.covers(rest[lineEnd:lineEnd+int(header.bytes)]) {
			promisedBytes = max(promisedBytes, header.syncedBytes)
			records += header.records
			scan.pos += lineEnd + int(header.bytes)
			continue
		}
		scan.pos++
	}
}
