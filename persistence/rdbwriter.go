package persistence

import (
	"encoding/binary"
	"io"
	"strconv"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

const (
	rdbMagic = "REDIS"
	// rdbVersion is Redis 7.0's: older versions of Redis refuse it, newer ones and Valkey read it.
	rdbVersion = "0010"
	// rdbVersionForReplicas is Redis 5.0's, which is as good for entries: a replica may be older than the Redis that we replace.
	rdbVersionForReplicas = "0009"
	// auxClock is the name of the field with the store's clock, in Unix nanoseconds. Redis ignores names that it does not know.
	auxClock = "cellserver-clock"
	// auxCreated is Redis's name for the time when the file was begun, in Unix seconds.
	auxCreated = "ctime"
	// Redis's names for the fields of a StreamPlace.
	auxStreamID     = "repl-id"
	auxStreamOffset = "repl-offset"
	auxStreamDB     = "repl-stream-db"
	// auxCompleteAt is the name of the field that CompleteAt writes.
	auxCompleteAt = "cellserver-complete-at"
	// auxLeftOut is the name of the field for StreamPlace.LeftOut.
	auxLeftOut = "cellserver-left-out"
	// auxStrings is the name of the field that a file has unless StreamPlace.SkipsStrings is set.
	auxStrings = "cellserver-strings"
	// writerBytes is the size of a write.
	writerBytes = 64 << 10
)

// RDBHeader is the metadata at the beginning of an RDB file.
type RDBHeader struct {
	ClockNanos int64  // the store's clock when the file was begun
	Version    string // redis-ver
	AOFBase    bool   // the file is the base of a log
	ForReplica bool   // the file goes to a replica
	Stream     StreamPlace
	AOF        AOFMark
	Revision   revision.Revision // the keys may include later changes too
	Origin     Origin
	Policies   string // under which the keys were counted, in their stored form
}

// A StreamPlace says up to where the keys in a file include the changes of a stream between a master and its replicas. Later
// changes may be included too. Whoever loads the file can go on from there.
type StreamPlace struct {
	ID     string // of the stream's history; "": the keys are from no stream
	Offset int64  // in bytes
	DB     int    // the database that the stream has selected there

	LeftOut bool // the history includes keys or functions that the file lacks
	// SkipsStrings says that the writer kept no plain strings: it had limits-only, or was release 0.2.0.
	SkipsStrings bool
}

// RDBWriter writes an RDB file to out, piece by piece. Only one goroutine may use it.
type RDBWriter struct {
	out     io.Writer
	buf     []byte
	crc     uint64
	written int64
	db      int // of the entries being written; -1 before the first
	err     error
}

// NewRDBWriter begins a file. Its output is buffered.
func NewRDBWriter(out io.Writer, header RDBHeader) *RDBWriter {
	w := &RDBWriter{out: out, buf: make([]byte, 0, writerBytes), db: -1}
	version := rdbVersion
	if header.ForReplica {
		version = rdbVersionForReplicas
	}
	w.buf = append(append(w.buf, rdbMagic...), version...)
	aofBase := int64(0)
	if header.AOFBase {
		aofBase = 1
	}
	w.aux("redis-ver", header.Version)
	w.aux("redis-bits", "64")
	w.aux(auxCreated, strconv.FormatInt(header.ClockNanos/1e9, 10))
	w.aux("used-mem", "0") // Redis writes its own figure but does not depend on it
	if stream := header.Stream; stream.ID != "" {
		w.aux(auxStreamDB, strconv.Itoa(stream.DB))
		w.aux(auxStreamID, stream.ID)
		w.aux(auxStreamOffset, strconv.FormatInt(stream.Offset, 10))
		if stream.LeftOut {
			w.aux(auxLeftOut, "1")
		}
		if !stream.SkipsStrings {
			w.aux(auxStrings, "1")
		}
	}
	if header.AOF.Relation != "" {
		w.aux(auxAOF, header.AOF.String())
	}
	if !header.Revision.IsZero() {
		w.aux(auxRevision, header.Revision.String())
	}
	w.origin(header.Origin)
	if header.Policies != "" {
		w.aux(auxPolicies, header.Policies)
	}
	w.aux("aof-base", strconv.FormatInt(aofBase, 10))
	w.aux(auxClock, strconv.FormatInt(header.ClockNanos, 10))
	return w
}

func (w *RDBWriter) aux(name, value string) {
	w.buf = appendString(appendString(append(w.buf, opAux), []byte(name)), []byte(value))
}

func (w *RDBWriter) selectDB(db int) {
	w.buf = appendLength(append(w.buf, opSelectDB), uint64(db))
	w.db = db
}

// Write writes entries of one database, made by AppendEntry. Calls may alternate between databases. After an error, it does
// nothing and returns that error again.
func (w *RDBWriter) Write(db int, entries []byte) error {
	if w.err == nil && len(entries) > 0 && db != w.db {
		w.selectDB(db)
	}
	for len(entries) > 0 && w.err == nil {
		n := min(len(entries), cap(w.buf)-len(w.buf))
		w.buf, entries = append(w.buf, entries[:n]...), entries[n:]
		if len(w.buf) >= writerBytes {
			w.flush()
		}
	}
	return w.err
}

// CompleteAt says, after all entries, up to which offset of the stream they may include changes. Whoever loads the file has the keys of
// one moment only from there on: until then a key may be older than another, or than it was.
func (w *RDBWriter) CompleteAt(offset int64) { w.aux(auxCompleteAt, strconv.FormatInt(offset, 10)) }

// Close writes the end of the file and its checksum. It does not close out.
func (w *RDBWriter) Close() error {
	w.buf = append(w.buf, opEOF)
	w.flush()
	w.buf = binary.LittleEndian.AppendUint64(w.buf, w.crc)
	w.flush()
	return w.err
}

func (w *RDBWriter) flush() {
	if w.err != nil {
		return
	}
	w.crc = updateCRC(w.crc, w.buf)
	n, err := w.out.Write(w.buf)
	w.written += int64(n)
	w.err = err
	w.buf = w.buf[:0]
}

// Written returns how many bytes have gone to out.
func (w *RDBWriter) Written() int64 { return w.written }
