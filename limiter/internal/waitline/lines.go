package waitline

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Lines are safe for concurrent use, and the zero value is empty.
type Lines struct {
	mu       sync.Mutex
	arrivals uint64
	lines    map[string]*line
	booked   map[string]int64 // calls that hold a turn in a bucket, by the name of all their limits
}

type line struct {
	name     string
	queue    []*Waiter     // by arrival
	called   int           // those that have left the queue to ask the store; at least one
	retryAt  time.Duration // after the latest refusal
	released bool          // its calls may all take turns
}

// A Waiter is one call. Its methods are for that call's goroutine.
type Waiter struct {
	// Wake gets a value when State may have changed.
	Wake chan struct{}

	lines    *Lines
	arrival  uint64
	deadline time.Duration
	line     *line
	cost     int64 // in that line's limit
	queued   bool
}

// A State says what a Waiter is to do.
type State uint8

const (
	// Called means that it may ask the store.
	Called State = iota
	// Queued means that others are ahead of it.
	Queued
	// Late means that those will not pass before its deadline.
	Late
)

// Arrive returns the Waiter for a call with these limits and costs, which must Leave in the end. If
// one of the limits has a line, it stands in that.
func (l *Lines) Arrive(names []string, costs []int64, deadline time.Duration) *Waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines == nil {
		l.lines, l.booked = map[string]*line{}, map[string]int64{}
	}
	l.arrivals++
	w := &Waiter{Wake: make(chan struct{}, 1), lines: l, arrival: l.arrivals, deadline: deadline}
	if i := slices.IndexFunc(names, func(name string) bool { return l.lines[name] != nil }); i >= 0 {
		w.join(l.lines[names[i]], costs[i])
	}
	return w
}

// Line returns the name of the Waiter's line, or "".
func (w *Waiter) Line() string {
	if w.line == nil {
		return ""
	}
	return w.line.name
}

// State also returns when the first in the line can pass.
func (w *Waiter) State() (state State, retryAt time.Duration) {
	w.lines.mu.Lock()
	defer w.lines.mu.Unlock()
	switch {
	case !w.queued:
		return Called, 0
	case w.line.retryAt > w.deadline:
		return Late, w.line.retryAt
	}
	return Queued, w.line.retryAt
}

// HoldsUpOthers reports whether calls are queued in the Waiter's line.
func (w *Waiter) HoldsUpOthers() bool {
	w.lines.mu.Lock()
	defer w.lines.mu.Unlock()
	return w.line != nil && len(w.line.queue) > 0
}

// Refused puts the Waiter into the line of the limit that has refused it, ahead of later arrivals.
func (w *Waiter) Refused(name string, cost int64, retryAt time.Duration) {
	l := w.lines
	l.mu.Lock()
	defer l.mu.Unlock()
	if from := w.detach(); from != nil && from.name != name {
		l.advance(from, 0)
	}
	to := l.lines[name]
	if to == nil {
		to = &line{name: name}
		l.lines[name] = to
	}
	w.join(to, cost)
	if to.called == 0 {
		to.retryAt = retryAt
		for _, other := range to.queue {
			if other.deadline < retryAt {
				other.wake()
			}
		}
	}
	l.advance(to, 0)
}

// Leave takes the Waiter out of its line, whose limit has so many tokens left.
func (w *Waiter) Leave(tokens int64) {
	w.lines.mu.Lock()
	defer w.lines.mu.Unlock()
	if from := w.detach(); from != nil {
		w.lines.advance(from, tokens)
	}
}

func (w *Waiter) indexIn(in *line) int {
	i, _ := slices.BinarySearchFunc(in.queue, w, func(a, b *Waiter) int { return cmp.Compare(a.arrival, b.arrival) })
	return i
}

func (w *Waiter) join(to *line, cost int64) {
	to.queue = slices.Insert(to.queue, w.indexIn(to), w)
	w.line, w.cost, w.queued = to, cost, true
}

func (w *Waiter) detach() (from *line) {
	from = w.line
	if w.queued {
		i := w.indexIn(from)
		from.queue = slices.Delete(from.queue, i, i+1)
	} else if from != nil {
		from.called--
	}
	w.line, w.queued = nil, false
	return from
}

func (w *Waiter) wake() {
	select {
	case w.Wake <- struct{}{}:
	default:
	}
}

// advance calls the first Waiter once none is asking, and with it all for whom the tokens suffice.
func (l *Lines) advance(in *line, tokens int64) {
	if in.called > 0 {
		return
	}
	for _, w := range in.queue {
		if tokens -= w.cost; tokens < 0 && in.called > 0 {
			break
		}
		w.queued = false
		w.wake()
		in.called++
	}
	in.queue = in.queue[in.called:]
	if in.called == 0 {
		delete(l.lines, in.name)
	}
}

// Book counts a call that takes a turn in a bucket, unless as many with that name hold one as their
// other limits have room for. It reports whether it has, and Unbook must then follow.
func (l *Lines) Book(name string, room int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if in := l.lines[name]; l.booked[name] >= max(room, 1) && (in == nil || !in.released) {
		return false
	}
	l.booked[name]++
	return true
}

// Unbook undoes Book.
func (l *Lines) Unbook(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.booked[name]--
	if l.booked[name] == 0 {
		delete(l.booked, name)
	}
}

// Release lets all calls in the line with that name take turns, whatever the room. It is for when one that
// held a turn is cancelled: that turn would find nobody while they stand here.
func (l *Lines) Release(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.lines[name]
	if in == nil {
		return
	}
	for _, w := range in.queue {
		w.queued = false
		w.wake()
	}
	in.released, in.called, in.queue = true, in.called+len(in.queue), nil
}
