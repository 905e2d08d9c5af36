package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file finds out how recent a snapshot or an AOF is, without loading it. It goes by their
// contents alone, because a copy or a restore changes the times of files.

// An AOFStamp identifies the state of an AOF: every write changes it.
type AOFStamp struct {
	// ClockNanos is the store's clock at the last write. If Redis wrote last, it is some earlier time.
	ClockNanos int64
	Bytes      int64 // of all its files
}

// An AOFRelation says how a snapshot's keys relate to those of the AOF beside it. Files store it.
type AOFRelation string

const (
	// WithAOF means that the server was writing its changes to the AOF too.
	WithAOF AOFRelation = "with"
	// AfterAOF means that the server had all changes of the AOF, and was not writing to it any more.
	AfterAOF AOFRelation = "after"
	// WithoutAOF means that the server had not loaded the AOF.
	WithoutAOF AOFRelation = "without"
)

// An AOFMark is what a snapshot records of the AOF that was in its directory when it began.
type AOFMark struct {
	Relation AOFRelation // "": there was none, or the writer records no mark
	Stamp    AOFStamp
}

const (
	// auxAOF is the name of the field with an AOFMark. Redis and earlier releases ignore it.
	auxAOF        = "cellserver-aof"
	aofMarkFormat = "%s %d %d"
	aofMarkBytes  = 64 // enough for a relation and two numbers
)

// String returns the text that files store.
func (m AOFMark) String() string {
	if m.Relation == "" {
		return ""
	}
	return fmt.Sprintf(aofMarkFormat, m.Relation, m.Stamp.ClockNanos, m.Stamp.Bytes)
}

// ParseAOFMark returns the zero value for a text that is no mark.
func ParseAOFMark(text string) (m AOFMark) {
	if _, err := fmt.Sscanf(text, aofMarkFormat, &m.Relation, &m.Stamp.ClockNanos, &m.Stamp.Bytes); err != nil {
		return AOFMark{}
	}
	return m
}

// auxAOFMark reads the field's value, and ignores one that makes no sense.
func (r *rdbReader) auxAOFMark() error {
	value, _, err := r.in.string(aofMarkBytes)
	r.mark = ParseAOFMark(string(value))
	return err
}

// RDBFacts is what an RDB file says of itself before its first entry.
type RDBFacts struct {
	ClockNanos   int64 // the latest time at which it can have been begun
	Bytes        int64
	ByCellserver bool
	Origin       Origin
	Mark         AOFMark
}

// PeekSnapshot reads the beginning of an RDB file. If there is no file, the error is fs.ErrNotExist.
func PeekSnapshot(fsys vfs.FS, path string) (RDBFacts, error) {
	file, size, err := openSized(fsys, path)
	if err != nil {
		return RDBFacts{}, err
	}
	defer file.Close()
	r, err := readMetadata(file)
	if err != nil {
		return RDBFacts{}, err
	}
	facts := RDBFacts{ClockNanos: r.found.ClockNanos, Bytes: size, ByCellserver: r.found.ours, Origin: r.found.Origin, Mark: r.mark}
	if !facts.ByCellserver {
		facts.ClockNanos += nanosPerSecond - 1 // Redis rounds down to seconds
	}
	return facts, nil
}

// PeekBase reads the beginning of an AOF's base. It returns the zero value if there is no base in the RDB
// format.
func PeekBase(place Place) RDBFacts {
	m, err := readManifest(place.FS, place.manifestPath())
	if err != nil || m.base == nil {
		return RDBFacts{}
	}
	facts, _ := PeekSnapshot(place.FS, place.path(m.base.name)) // a load reports damage
	return facts
}

// readMetadata reads the fields before the first entry of an RDB file.
func readMetadata(file io.Reader) (*rdbReader, error) {
	r := &rdbReader{file: newRDBInput(file), options: RDBOptions{AnyClock: true}, skipsScripts: true}
	err := r.header()
	for err == nil {
		var op byte
		if op, err = r.in.byte(); err != nil || op != opAux {
			break
		}
		err = r.aux()
	}
	return r, err
}

// PeekAOF returns the stamp of the AOF that LoadLog would load. If there is none, the error is
// fs.ErrNotExist. It reads at most about a megabyte of each file.
func PeekAOF(place Place) (stamp AOFStamp, err error) {
	m, err := readManifest(place.FS, place.manifestPath())
	if errors.Is(err, fs.ErrNotExist) {
		err = stamp.add(place.FS, filepath.Join(place.Dir, place.FileName))
		return stamp, err
	}
	if err != nil {
		return stamp, err
	}
	files := m.incrs
	if m.base != nil {
		files = append(files, *m.base)
	}
	for _, file := range files {
		if err := stamp.add(place.FS, place.path(file.name)); err != nil {
			// The error is not wrapped: a missing file must not be mistaken for a missing AOF.
			return stamp, errors.New(err.Error())
		}
	}
	return stamp, nil
}

func (s *AOFStamp) add(fsys vfs.FS, path string) error {
	file, size, err := openSized(fsys, path)
	if err != nil {
		return err
	}
	defer file.Close()
	s.Bytes += size
	if r, err := readMetadata(file); err == nil {
		s.ClockNanos = max(s.ClockNanos, r.found.ClockNanos)
		return nil
	}
	if header, err := readFileHeader(file); err == nil {
		clockNanos, err := lastClock(file, size, header)
		s.ClockNanos = max(s.ClockNanos, clockNanos)
		return err
	}
	tail := make([]byte, min(size, maxBlockBytes))
	if _, err := io.ReadFull(io.NewSectionReader(file, size-int64(len(tail)), size), tail); err != nil {
		return err
	}
	s.ClockNanos = max(s.ClockNanos, lastBlockClock(tail))
	return nil
}

// lastBlockClock returns the clock of the last sound block in the end of an increment of commands, or 0. It steps
// over whole blocks, since a key or a value can look like one.
func lastBlockClock(tail []byte) (clockNanos int64) {
	for {
		start := bytes.Index(tail, []byte(blockPrefix))
		if start < 0 {
			return clockNanos
		}
		end := start + bytes.IndexByte(tail[start:], '\n') + 1
		if end == start {
			return clockNanos
		}
		header, ok := parseTextHeader(tail[start:end])
		tail = tail[end:]
		if ok && header.bytes <= int64(len(tail)) && header.covers(tail[:header.bytes]) {
			clockNanos, tail = header.clockNanos, tail[header.bytes:]
		}
	}
}
