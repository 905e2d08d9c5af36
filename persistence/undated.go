package persistence

import (
	"bytes"
	"cmp"
	"math"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file dates the calls that a Redis has logged without aof-timestamp-enabled. Each counts as of the latest
// time at which it can have been made: the next that the log records, or else that of the load, as in Redis.
// A date that is too late can only make a limit stricter, until it has refilled once. OpenLog goes on in
// an increment that begins with its time, so a later load does not charge the calls again.

// A logFile is an open file of a log.
type logFile struct {
	path string
	file vfs.File
	size int64
}

// dateCall finds the time for a command that has just been read, if it is a call without one. The result holds
// for all calls up to the next recorded time, so no part of the log is read more than twice.
func (r *aofReader) dateCall(name []byte) {
	h := r.history
	if h.recordedNanos != 0 || h.undatedNanos != 0 || !bytes.Equal(r.applier.ownName(name), []byte("cl.throttle")) {
		return
	}
	next := h.nextTime(logFile{r.path, r.file, r.size}, r.at())
	for _, later := range h.laterFiles {
		if next == 0 {
			next = h.nextTime(later, 0)
		}
	}
	h.undatedNanos = max(h.baseNanos, cmp.Or(next, h.options.NowNanos)) // the clock may have been set back
}

// nextTime returns the first time that a file records from an offset on, or 0. It leaves it to the load to
// report damage.
func (h *history) nextTime(f logFile, offset int64) int64 {
	if header, err := readFileHeader(f.file); err == nil && IsClock(header.clockNanos) {
		return header.clockNanos
	}
	noStrings := Discard(func([]byte) bool { return false }) // so that the shadow stays empty
	ahead := newHistory(LoadOptions{NowNanos: h.options.NowNanos, Databases: h.options.Databases}, noStrings)
	ahead.undatedNanos = h.options.NowNanos // so that it does not look ahead itself
	r := newAOFReader(f.path, f.file, offset, f.size)
	r.loaded, r.history, r.options, r.applier = &Loaded{}, ahead, ahead.options, ahead.applier
	r.applier.Source = r.loaded
	for err := error(nil); err == nil && r.loaded.ClockNanos == 0; {
		switch err = r.need(1); {
		case err != nil:
		case r.buf[r.pos] == '#':
			err = r.annotation()
		default:
			err = r.command(math.MaxInt)
		}
	}
	return r.loaded.ClockNanos
}
