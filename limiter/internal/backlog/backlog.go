package backlog

import (
	"errors"
	"sync"
	"time"
)

const (
	entryBytes = 320 // about what the backlog takes for a sum besides its key
	partBytes  = 32  // and for each further part, with the room that a slice leaves
)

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

// Keep adds a charge, or puts back one from Take that has not reached the store.
func (b *Backlog) Keep(c Charge) {
	e := c.kept
	if e == nil {
		now := time.Since(b.epoch)
		if c.Tokens == 0 || c.SendBy != 0 && now >= c.SendBy {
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
		parts := maxParts
		if b.bytes+partBytes*len(e.parts) > b.maxBytes {
			parts = len(sum.parts)
		}
		b.bytes -= sum.bytes()
		sum.add(e, parts, time.Since(b.epoch))
		b.bytes += sum.bytes()
	case b.bytes+e.bytes() > b.maxBytes:
		return errFull
	default:
		if b.entries == nil {
			b.entries = map[id]*entry{}
		}
		b.entries[e.id], b.bytes = e, b.bytes+e.bytes()
	}
	return nil
}

func (b *Backlog) removeLocked(e *entry) {
	delete(b.entries, e.id)
	b.bytes -= e.bytes()
	if len(b.entries) == 0 {
		b.entries = nil // a map keeps its size
	}
}

// expireLocked takes off the entry's tokens that no longer count, and adds those to report to lost. It
// reports whether the entry is still there.
func (b *Backlog) expireLocked(e *entry, lost *[]Charge) (remains bool) {
	b.bytes -= e.bytes()
	if c := e.expire(b.epoch.UnixNano(), time.Since(b.epoch)); c.Tokens != 0 {
		*lost = append(*lost, c)
	}
	if b.bytes += e.bytes(); e.isEmpty() {
		b.removeLocked(e)
	}
	return !e.isEmpty()
}

func (b *Backlog) dropExpired(lost []Charge) {
	for _, c := range lost {
		b.dropped(c, errWindowEnded)
	}
}

// Peek returns up to n sums, chosen at random. They stay in the backlog, where Forget finds them.
// On its way it drops the tokens that no longer count.
func (b *Backlog) Peek(n int) (waiting []Charge) {
	var lost []Charge
	b.mu.Lock()
	for _, e := range b.entries {
		if len(waiting) == n {
			break
		}
		if b.expireLocked(e, &lost) {
			waiting = append(waiting, e.sum())
		}
	}
	b.mu.Unlock()
	b.dropExpired(lost)
	return waiting
}

// Take removes a sum that Peek has returned, and returns the charges that it is now. There are none if
// it has been forgotten since, or nothing is left to send.
func (b *Backlog) Take(peeked Charge) (charges []Charge) {
	var lost []Charge
	b.mu.Lock()
	if e := b.entries[peeked.kept.id]; e != nil && b.expireLocked(e, &lost) {
		b.removeLocked(e)
		charges = e.charges()
	}
	b.mu.Unlock()
	b.dropExpired(lost)
	return charges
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
