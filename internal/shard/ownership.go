package shard

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/shard/spinlock"
)

// The states of a shard. Its user is the goroutine that put it into its current state.
const (
	running uint32 = iota // the owner uses it
	waiting               // it has no user: the owner waits for input, or has stepped aside
	lent                  // another goroutine uses it: a borrower or the taker
)

// ownership says who may use a shard now.
//
// A shard never has two users. It leaves the state waiting by a compare-and-swap, which succeeds for one goroutine only, and
// that one is its user. It returns to waiting by a store, which only its user makes.
//
// No goroutines wait in a circle. Only a taker waits for another shard while it uses one. There is one taker at a time, and if it
// owns a shard, it released that before it got in line. The owner waits for its shard and for nothing else, and a borrower does not
// wait.
//
// No goroutine waits for ever, provided that each use ends:
//
//   - The owner sets missed while it waits. A goroutine that looks at the shard after that leaves it alone, so only those
//     that looked before can still get ahead of the owner, each of them once.
//   - The taker sets wanted. Borrowers leave the shard alone then, and the owner steps aside before its next batch, until the
//     taker has the shard.
//   - Goroutines that want to become the taker stand in line.
//
// So between two takers' steps on a shard its owner has a batch, and between two batches a waiting taker has its step.
//
// The server's loops also decide on each other's shards while the owners run. For that, each shard has a lock, and the server
// keeps three rules:
//
//  1. A shard's data is touched only with its lock, or by the taker of all shards.
//  2. Only the user of some shard asks for a lock, and it frees all its locks before it ceases to be that.
//  3. Whoever holds a lock waits only for locks with higher numbers, and never for a shard or a loop.
//
// So the data never has two writers. A lock has one holder, and while a taker has all shards, nobody else is a user, and by rule
// 2 no lock is held. By rule 3, the holder of the highest lock waits for nobody, and package spinlock lets no waiter starve. So
// each wait for a lock ends, and with it each use, as the argument above needs.
type ownership struct {
	state  atomic.Uint32
	wanted atomic.Bool // by the taker
	missed atomic.Bool // by the owner

	_    [64]byte // the lock moves between cores, and must take nothing else along
	lock spinlock.Lock
	_    [64]byte
}

// A Wait passes the time until a shard is free. It is called repeatedly, with the number of previous calls that were in vain,
// and should return within microseconds at first.
type Wait func(spins int)

// IsRunning reports whether the owner uses the shard. If not, the owner may be asleep.
func (o *ownership) IsRunning() bool { return o.state.Load() == running }

// Release lets others use the shard until Acquire. Only the owner may call it.
func (o *ownership) Release() { o.state.Store(waiting) }

// Acquire returns when the owner has its shard back.
func (o *ownership) Acquire(wait Wait) {
	if !o.state.CompareAndSwap(waiting, running) {
		o.reclaim(wait)
	}
}

func (o *ownership) reclaim(wait Wait) {
	o.missed.Store(true)
	for spins := 0; !o.state.CompareAndSwap(waiting, running); spins++ {
		wait(spins)
	}
	o.missed.Store(false)
}

// StepAside lets the taker have the shard, if there is one that wants it, and returns when the owner has the shard back. The
// owner calls it before each batch.
func (o *ownership) StepAside(wait Wait) {
	if o.wanted.Load() {
		o.stepAside(wait)
	}
}

func (o *ownership) stepAside(wait Wait) {
	o.Release()
	for spins := 0; o.wanted.Load() && o.state.Load() != lent; spins++ {
		wait(spins) // until the taker has the shard; waiting until it is done would risk meeting the next taker
	}
	o.Acquire(wait)
}

// Borrow gives the caller the shard until GiveBack. It returns false if the owner uses the shard or another goroutine waits for
// it.
func (o *ownership) Borrow() bool { return !o.wanted.Load() && o.take() }

// GiveBack ends what Borrow began.
func (o *ownership) GiveBack() { o.state.Store(waiting) }

// take is Borrow for the taker: only the owner has precedence over it.
func (o *ownership) take() bool { return !o.missed.Load() && o.state.CompareAndSwap(waiting, lent) }

// Lock gives the caller the shard's data until Unlock. The caller must be the user of this shard or of another.
func (o *ownership) Lock() { o.lock.Lock() }

// TryLock is Lock if that needs no wait. It reports whether the caller has the data.
func (o *ownership) TryLock() bool { return o.lock.TryLock() }

// Unlock ends what Lock began.
func (o *ownership) Unlock() { o.lock.Unlock() }

// A line lets goroutines become the taker in the order in which they arrived.
type line struct {
	joined atomic.Uint64 // how many have joined it, ever
	served atomic.Uint64 // how many have left it
}

// enter returns when it is the caller's turn.
func (l *line) enter(wait Wait) {
	turn := l.joined.Add(1) - 1
	spins, before := 0, l.served.Load()
	for now := before; now != turn; now = l.served.Load() {
		if now != before {
			spins, before = 0, now // the line moves, and sleeping now could hold it up
		}
		wait(spins)
		spins++
	}
}

// leave gives the next goroutine its turn.
func (l *line) leave() { l.served.Add(1) }

// Exclusively runs step while nothing else uses any of the numbered shards, each of which is listed once: to everyone else it
// is one atomic step over all of them. Only the owner of a shard may call it, between two batches, and not within a step. While
// it waits, its own shard is released, so others may change that shard before and after the step.
func (s *Set) Exclusively(own *Shard, shards []int, wait Wait, step func()) {
	if len(shards) == 0 || len(shards) == 1 && shards[0] == own.index {
		s.runStep(shards, step) // the caller already has every shard that it needs
		return
	}
	own.Release()
	s.take(shards, wait, step)
	own.Acquire(wait)
}

// ExclusivelyAll is Exclusively over all shards for a goroutine that owns none.
func (s *Set) ExclusivelyAll(wait Wait, step func()) { s.take(s.all, wait, step) }

// take makes the caller, which uses no shard, the taker of these for one step.
func (s *Set) take(shards []int, wait Wait, step func()) {
	s.takers.enter(wait)
	for _, i := range shards {
		shard := s.shards[i]
		shard.wanted.Store(true)
		for spins := 0; !shard.take(); spins++ {
			wait(spins)
		}
	}
	s.runStep(shards, step)
	for _, i := range shards {
		shard := s.shards[i]
		shard.GiveBack()
		shard.wanted.Store(false)
	}
	s.takers.leave()
}
