package local

import (
	"math"
	"slices"
	"sync"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/keyspace"
)

const (
	// checkEveryBytes is how much the table may grow between two looks at its size. It is less than
	// one step of eviction frees.
	checkEveryBytes = 1024

	// stringsReserveBytes is for the free blocks of the engine's second table.
	stringsReserveBytes = 1 << 20

	// sweepSteps bounds one Sweep. The lock is released between steps.
	sweepSteps = 1024
)

// A Table holds the state of limits. It is safe for concurrent use. Times are Unix nanoseconds.
type Table struct {
	hasher keyspace.Hasher

	mu         sync.Mutex
	engine     *engine.Engine
	softBytes  int  // above this, a call does a few steps of eviction
	hardBytes  int  // above this, it does as many as it takes
	hasStrings bool // the engine's second table, for states that are more than a TAT, is in use
	addedBytes int  // at most so much was added since the last look at the size
}

// New returns a Table that takes less than maxBytes, which must be several MiB. The margin covers
// the engine's reserve of free blocks and the Limiter's other tables.
func New(maxBytes int) *Table {
	hasher := keyspace.NewHasher()
	hard := maxBytes/4*3 - 2<<20
	return &Table{hasher: hasher, softBytes: hard / 16 * 15, hardBytes: hard, engine: engine.New(hasher)}
}

// Key returns the engine's form of a key.
func (t *Table) Key(key []byte) engine.Key { return engine.Key{Hash: t.hasher.Sum(key), Bytes: key} }

// Throttle takes tokens from all limits or from none, and appends a decision for each to out.
func (t *Table) Throttle(now int64, requests []engine.Request, out []gcra.Decision) ([]gcra.Decision, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Advance(now)
	return t.throttleLocked(requests, out)
}

// Check is Throttle for requests that belong to policies, except for the first so many rules. In a
// policy, a quantity of 0 takes nothing, but is refused whenever one of 1 would be.
func (t *Table) Check(now int64, requests []engine.Request, rules int, out []gcra.Decision) ([]gcra.Decision, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Advance(now)
	if slices.ContainsFunc(requests[rules:], func(r engine.Request) bool { return r.Quantity == 0 }) {
		probes := slices.Clone(requests)
		for i := rules; i < len(probes); i++ {
			probes[i].Quantity = max(probes[i].Quantity, 1)
		}
		decisions, err := t.engine.ProbeAll(probes)
		if err != nil || slices.ContainsFunc(decisions, func(d gcra.Decision) bool { return d.Limited }) {
			return append(out, decisions...), err
		}
	}
	return t.throttleLocked(requests, out)
}

func (t *Table) throttleLocked(requests []engine.Request, out []gcra.Decision) ([]gcra.Decision, error) {
	decisions, err := t.engine.ThrottleAll(requests)
	out = append(out, decisions...)
	for i := range decisions {
		t.grew(requests[i].Key.Bytes, &requests[i].Limit)
	}
	return out, err
}

// Debit takes tokens even if that overdraws the limit, or gives them back if quantity is negative.
// A refund is dropped if the table's time has reached refundBy.
func (t *Table) Debit(now int64, key []byte, limit gcra.Limit, quantity, refundBy int64) (gcra.Decision, error) {
	return t.debit(now, key, limit, quantity, refundBy, 0)
}

// DebitLate is Debit for a call that was made age ago, as CL.CHARGE with AGO has it. An age of 0 is none.
func (t *Table) DebitLate(now int64, key []byte, limit gcra.Limit, quantity, age int64) (gcra.Decision, error) {
	return t.debit(now, key, limit, quantity, math.MaxInt64, age)
}

func (t *Table) debit(now int64, key []byte, limit gcra.Limit, quantity, refundBy, age int64) (decision gcra.Decision, err error) {
	k := t.Key(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Advance(now)
	if quantity < 0 && t.engine.Now() >= refundBy {
		return decision, nil
	}
	if age > 0 {
		err = t.engine.DebitLate(&k, &limit, quantity, age, &decision)
	} else {
		err = t.engine.Debit(&k, &limit, quantity, &decision)
	}
	if err == gcra.ErrQuantity || err == gcra.ErrWindowQuantity { // the key can record no more debt
		err = t.engine.Debit(&k, &limit, 0, &decision)
	}
	t.grew(key, &limit)
	return decision, err
}

// Schedule books a turn in a bucket. The decision's wait counts from at, the table's time, which
// another caller may have moved past now.
func (t *Table) Schedule(now int64, key []byte, limit gcra.Limit, quantity, maxWaitMillis int64) (decision gcra.Decision, at int64, err error) {
	k := t.Key(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Advance(now)
	err = t.engine.Schedule(&k, &limit, quantity, maxWaitMillis, &decision)
	t.grew(key, &limit)
	return decision, t.engine.Now(), err
}

// Delete forgets a key.
func (t *Table) Delete(key []byte) {
	k := t.Key(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Delete(k)
}

// grew notes that a key may have been added, and makes room if the table is too large. Looking for
// stale keys can take many steps, so each call does a few; the hard bound holds regardless. A
// state that is more than a TAT can grow by kilobytes in one call, so it is looked at every time.
func (t *Table) grew(key []byte, limit *gcra.Limit) {
	if t.addedBytes += keyspace.EntryBytes(len(key)); t.addedBytes < checkEveryBytes && limit.HasTAT() {
		return
	}
	t.addedBytes = 0
	if !limit.HasTAT() && !t.hasStrings {
		t.hasStrings = true
		t.softBytes, t.hardBytes = t.softBytes-stringsReserveBytes, t.hardBytes-stringsReserveBytes
	}
	for range 4 {
		if t.engine.UsedBytes() <= t.softBytes {
			return
		}
		t.evict()
	}
	for more := true; more && t.engine.UsedBytes() > t.hardBytes; {
		more = t.evict()
	}
}

// evict does one step of eviction, and reports whether keys are left. The engine's two tables cannot
// use each other's free blocks, so what one loses must go back to the system as the other grows.
func (t *Table) evict() (more bool) {
	freed, more := t.engine.Evict(engine.ByShares)
	if freed > 0 && t.hasStrings {
		t.engine.Sweep(false)
	}
	return more
}

// Sweep frees keys whose limits are full again, and returns unused memory to the system.
func (t *Table) Sweep(now int64) {
	for more, step := true, 0; more && step < sweepSteps; step++ {
		t.mu.Lock()
		t.engine.Advance(now)
		more = t.engine.Sweep(true)
		t.mu.Unlock()
	}
}

// Clear forgets all keys and returns their memory to the system.
func (t *Table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.engine.Flush(0)
	for t.engine.Sweep(true) {
	}
}
