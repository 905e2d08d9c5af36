package placeline

import (
	"slices"
	"sync"
	"time"
)

// idleTime is how long the line of a full limit is kept without a call, for a worker between two jobs.
const idleTime = 10 * time.Second

// Lines are safe for concurrent use, and the zero value is empty. A line's name stands for a limit and
// a caller. It exists once a reply has shown that this limit has places.
type Lines struct {
	mu       sync.Mutex
	arrivals uint64
	lines    map[string]*line
}

// A Waiter is one call. Its methods are for that call's goroutine.
type Waiter struct {
	lines   *Lines
	arrival uint64
	since   time.Time
	timeout time.Duration

	line        *line // or nil
	called      chan struct{}
	takenBefore int // places that the process held or was asking for when this call asked
	freedBefore int
}

// A Place is one that a call has got.
type Place struct {
	Name   string
	Holder any   // as Freed will get it
	Free   int64 // places that are left
	Shared bool  // the store has granted it, and not this process
}

// Arrive returns a Waiter that stands in no line. It must Leave in the end.
func (ls *Lines) Arrive(timeout time.Duration) *Waiter {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.lines == nil {
		ls.lines = map[string]*line{}
	}
	ls.arrivals++
	return &Waiter{lines: ls, arrival: ls.arrivals, since: time.Now(), timeout: timeout}
}

// Stand puts the Waiter into the longest of the lines with these names, unless it stands in one. It returns
// that line's name, and a channel that is closed when the call may ask. The channel is nil if it may now.
func (w *Waiter) Stand(names []string) (name string, called <-chan struct{}) {
	ls := w.lines
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if w.line == nil {
		var longest *line
		for _, name := range names {
			if l := ls.lines[name]; l != nil && (longest == nil || len(l.queue) > len(longest.queue)) {
				longest = l
			}
		}
		if longest == nil {
			return "", nil
		}
		if len(longest.queue)+longest.asking == 0 { // nobody has been polling
			longest.pollAt, longest.movedAt = time.Time{}, time.Now()
		}
		w.join(longest)
		ls.advance(longest)
	}
	if w.isCalled() {
		return w.line.name, nil
	}
	return w.line.name, w.called
}

// Refused puts the Waiter into the line of the limit that had no place, ahead of later arrivals.
func (w *Waiter) Refused(name string) {
	ls := w.lines
	ls.mu.Lock()
	defer ls.mu.Unlock()
	from, to := w.detach(), ls.lineOf(name)
	to.timeout, to.contended = w.timeout, to.contended || len(to.held)+w.takenBefore == 0
	to.noteFree(0, time.Now())
	if from == to { // a place that was freed since it asked is still to be had
		to.share = max(min(to.share, w.takenBefore), len(to.held))
		if to.freedByOthers != w.freedBefore {
			to.pollAt = time.Time{}
		}
	} else {
		ls.advance(from)
	}
	w.join(to)
	ls.advance(to)
}

// Leave takes the Waiter out of its line, with the places that it has got.
func (w *Waiter) Leave(places ...Place) {
	ls := w.lines
	ls.mu.Lock()
	defer ls.mu.Unlock()
	from, now := w.detach(), time.Now()
	for _, place := range places {
		l := ls.lineOf(place.Name)
		l.held[place.Holder], l.movedAt, l.shared = now, now, place.Shared
		l.share, l.timeout = max(l.share, len(l.held)), w.timeout
		l.noteFree(place.Free, now)
		ls.advance(l)
	}
	ls.advance(from)
}

// Freed is told of each place that this process has given back, also if its call did not wait.
func (ls *Lines) Freed(name string, holder any) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.lines[name]
	if l == nil {
		return
	}
	if since, waited := l.held[holder]; waited {
		delete(l.held, holder)
		l.endJob(time.Since(since), time.Now())
	} else {
		l.pollAt = time.Time{}
		l.freedByOthers++
	}
	ls.advance(l)
}

func (w *Waiter) isCalled() bool {
	select {
	case <-w.called:
		return true
	default:
		return false
	}
}

func (w *Waiter) join(l *line) {
	w.line, w.called = l, make(chan struct{})
	l.queue = slices.Insert(l.queue, l.indexOf(w), w)
}

func (w *Waiter) detach() (from *line) {
	from, w.line = w.line, nil
	switch {
	case from == nil:
	case w.isCalled():
		from.asking--
	default:
		i := from.indexOf(w)
		from.queue = slices.Delete(from.queue, i, i+1)
	}
	return from
}

func (ls *Lines) lineOf(name string) *line {
	if ls.lines[name] == nil {
		now := time.Now()
		ls.lines[name] = &line{name: name, held: map[any]time.Time{}, movedAt: now, askedAt: now}
	}
	return ls.lines[name]
}

// advance moves a line, which may be nil, and sets its timer.
func (ls *Lines) advance(l *line) {
	if l == nil {
		return
	}
	if l.timer != nil {
		l.timer.Stop()
	}
	switch next := l.advance(time.Now()); {
	case !next.IsZero():
		ls.after(time.Until(next), l, func() { ls.advance(l) })
	case l.isIdle() && l.free > 0:
		delete(ls.lines, l.name)
	case l.isIdle():
		ls.after(idleTime, l, func() {
			if l.isIdle() {
				delete(ls.lines, l.name)
			}
		})
	}
}

func (ls *Lines) after(d time.Duration, l *line, work func()) {
	l.timer = time.AfterFunc(d, func() {
		ls.mu.Lock()
		defer ls.mu.Unlock()
		if ls.lines[l.name] == l {
			work()
		}
	})
}
