package persistence

import "errors"

// This file serves callers that must know whether a start would find their changes, under any policy.

// ErrNoBase says that the disk is not known to fail, but that a start would not find recent changes
// until a rewrite is complete. That is so for a new log, and after StartOver.
var ErrNoBase = errors.New("its first rewrite is not complete")

// Trouble returns why a start would not find a change that is appended now, or nil.
func (l *Log) Trouble() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.trouble()
}

func (l *Log) trouble() error {
	switch {
	case l.err != nil:
		return l.err
	case l.closed:
		return ErrClosed
	case l.stats.WaitingForBase || l.outdated:
		return ErrNoBase
	}
	return nil
}

// Persist returns nil when everything appended so far outlives the process, and under Always the
// machine too. While the disk fails it returns an error at once, and Tick retries.
func (l *Log) Persist() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for position := l.appended; ; {
		always := l.settings.Policy == Always
		switch err := l.trouble(); {
		case err != nil:
			return err
		case l.written >= position && (!always || l.durable >= position):
			l.look(l.disk.intact)
			return l.trouble()
		case l.busy:
			l.free.Wait()
		default:
			l.writeQueue(always)
		}
	}
}

// HasWrittenAll reports whether a start would find every change appended so far. Unlike Persist, it does
// not mind that the disk refuses the record of an offset.
func (l *Log) HasWrittenAll() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.written >= l.appended && !l.stats.WaitingForBase && !l.outdated
}

// Retry repeats a failed write now, without waiting until Tick would.
func (l *Log) Retry() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil && !l.closed {
		l.flushQueue()
	}
}
