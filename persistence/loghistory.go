package persistence

import (
	"bytes"
	"cmp"
	"fmt"
)

// history is what is known about a log beyond the file being read; it carries over from file to file. So does the applier's
// state, except for the selected database and an open transaction.
type history struct {
	options LoadOptions
	applier *Applier

	recordedNanos int64 // of the last #TS:; 0: none so far
	baseNanos     int64 // when the base was written; 0: unknown

	// See undated.go.
	undated      int64     // calls that came before any #TS:
	undatedIn    *Loaded   // where to report them
	undatedNanos int64     // the time of such calls at this point of the log; 0: not looked up yet
	laterFiles   []logFile // those after the one being read
}

func newHistory(options LoadOptions, sink Sink) *history {
	h := &history{options: options}
	h.applier = NewApplier(options.Databases, sink, h.count)
	h.applier.Renamed = options.Renamed
	h.applier.Shadow.forFiles = true
	h.options.Shadow = h.applier.Shadow // for the base
	return h
}

// times returns the times for the next command. A time to live counts from when its command was recorded, as far as that is
// known.
func (h *history) times() Times {
	at := Times{NowNanos: h.options.NowNanos, FromNanos: h.recordedNanos, CallNanos: h.recordedNanos}
	if h.recordedNanos == 0 {
		at.FromNanos, at.CallNanos = h.options.NowNanos, cmp.Or(h.undatedNanos, h.options.NowNanos)
	}
	return at
}

// count receives the applier's events. It counts each command for the file that it is from, and refuses what a strict load must
// refuse.
func (h *history) count(e Event) error {
	loaded := e.Source.(*Loaded)
	if e.Name != "" && e.Name != "select" { // SELECT changes nothing
		loaded.Records++
	}
	switch e.Outcome {
	case Stored:
		loaded.Entries++
	case Expired:
		loaded.Expired++
	case Throttled:
		loaded.Throttles++
		if h.recordedNanos == 0 {
			h.undated, h.undatedIn = h.undated+1, loaded
		}
	case LongKey:
		return loaded.leaveOut(&loaded.LongKeys, e.Key, h.options.Strict)
	case OtherType:
		return loaded.leaveOut(&loaded.OtherTypes, e.Key, h.options.Strict)
	case OtherString:
		return loaded.leaveOut(&loaded.OtherStrings, e.Key, h.options.Strict)
	case NoDatabase:
		if e.Name == "select" { // only a key that is stored there would be lost
			return nil
		}
		if e.Name == "move" || e.Name == "copy" { // the log may never select that database
			return loaded.leaveOut(&loaded.OtherDatabases, e.Words[1], h.options.Strict)
		}
		return &databasesError{h.options.Databases}
	case Unknown:
		return loaded.leaveOutCommand(e.Words[0], h.options.Strict)
	}
	return nil
}

// leaveOutCommand counts a command that is not applied.
func (l *Loaded) leaveOutCommand(name []byte, strict bool) error {
	l.OtherCommands++
	l.commands.add(bytes.ToUpper(name[:min(len(name), maxNameBytes)]))
	if strict {
		return fmt.Errorf("it holds commands that change no limiter keys, and %w: %s; cellserver check tells more", errStrict, quoteExample(name))
	}
	return nil
}

// end settles what is still open at the end of the log.
func (h *history) end() error {
	if h.undated > 0 {
		h.undatedIn.UndatedCalls += h.undated
		if h.options.Strict {
			return errStrictCalls
		}
	}
	return h.applier.Finish()
}

// recorded handles a #TS:. Redis writes one whenever the second changes, so if the first one comes within a second of the base,
// the times of the calls before it are as precise as those after it. A later first #TS: says nothing about the calls before it:
// aof-timestamp-enabled may have been switched on long after they were made.
func (h *history) recorded(nanos int64) {
	if h.recordedNanos == 0 && h.baseNanos <= nanos && nanos-h.baseNanos <= nanosPerSecond {
		h.undated = 0
	}
	h.recordedNanos = nanos
}
