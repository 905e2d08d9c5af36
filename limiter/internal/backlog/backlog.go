package backlog

import (
	"errors"
	"sync"
	"time"
)

// entryBytes is about what the backlog takes for a charge besides its key.
const entryBytes = 288

var (
	errFull        = errors.New("too many keys have charges that wait for the store")
	errWindowEnded = errors.New("its tokens had ceased to count before the store was back")
)

// A Backlog has the sum of the unsent charges of each key and window. It is safe for concurrent use.
type Backlog struct {
	epoch    time.Time
	maxBytes int
	dropped  func(Charge, error)

	mu      sync.Mutex
	closed  error
	bytes   int
	entries map[id]*entry
}

// New returns a Backlog that takes about maxBytes at most. It calls dropped, without its lock, for
// each charge that it gives up.
func New(epoch time.Time, maxBytes int, dropped func(c Charge, cause error)) *Backlog {
	return &Backlog{epoch: epoch, maxBytes: maxBytes, dropped: dropped}
}

func (i id) bytes() int { return entryBytes + len(i.key) + len(i.policy) }

// Keep adds a charge, or puts back one from Take that has not reached the store.
func (b *Backlog) Keep(c Charge) {
	e := c.kept
	if e == nil {
		now := time.Since(b.epoch)
		if c.SendBy != 0 && now >= c.SendBy {
			return
		}
		e = newEntry(c, b.epoch.UnixNano(), now)
	}
	if err := b.add(e); err != nil {
		b.dropped(e.Charge, err)
	}
}

func (b *Backlog) add(e *entry) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch sum := b.entries[e.id]; {
	case b.closed != nil:
		return b.closed
	case sum != nil:
		sum.add(e, time.Since(b.epoch))
	case b.bytes+e.id.bytes() > b.maxBytes:
		return errFull
	default:
		if b.entries == nil {
			b.entries = map[id]*entry{}
		}
		b.entries[e.id], b.bytes = e, b.bytes+e.id.bytes()
	}
	return nil
}

func (b *Backlog) removeLocked(e *entry) {
	delete(b.entries, e.id)
	b.bytes -= e.id.bytes()
	if len(b.entries) == 0 {
		b.entries = nil // a map keeps its size
	}
}

// Peek returns up to n charges, chosen at random. They stay in the backlog, where Forget finds them.
// On its way it drops those whose tokens no longer count.
func (b *Backlog) Peek(n int) (waiting []Charge) {
	var ended []Charge
	b.mu.Lock()
	now := time.Since(b.epoch)
	for _, e := range b.entries {
		if len(waiting) == n {
			break
		}
		before := e.Charge
		if c, ok := e.due(b.epoch.UnixNano(), now); ok {
			waiting = append(waiting, c)
		} else {
			b.removeLocked(e)
			ended = append(ended, before)
		}
	}
	b.mu.Unlock()
	for _, c := range ended {
		if c.Tokens > 0 {
			b.dropped(c, errWindowEnded)
		}
	}
	return waiting
}

// Take removes a charge that Peek has returned, and returns it as it is now. It reports false if
// the charge has been forgotten since, or nothing is left to send.
func (b *Backlog) Take(peeked Charge) (c Charge, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[peeked.kept.id]; e != nil {
		if c, ok = e.due(b.epoch.UnixNano(), time.Since(b.epoch)); ok {
			b.removeLocked(e)
		}
	}
	return c, ok
}

// Forget removes the charges that match, and does not report them as dropped.
func (b *Backlog) Forget(match func(*Charge) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if match(&e.Charge) {
			b.removeLocked(e)
		}
	}
}

// Close drops all charges with this cause, also those that come later.
func (b *Backlog) Close(cause error) {
	b.mu.Lock()
	entries := b.entries
	b.closed, b.entries, b.bytes = cause, nil, 0
	b.mu.Unlock()
	for _, e := range entries {
		b.dropped(e.Charge, cause)
	}
}
