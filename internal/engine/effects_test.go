package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// A follower applies what it is told to an engine of its own.
type follower struct {
	*Engine
	told int
}

func (f *follower) Set(db int, hash uint64, key []byte, tatNanos int64) {
	f.told++
	f.Store(Key{DB: db, Hash: hash, Bytes: key}, tatNanos)
}

func (f *follower) SetString(db int, hash uint64, key, value []byte, expiryMillis int64) {
	f.told++
	f.StoreVerbatim(Key{DB: db, Hash: hash, Bytes: key}, value, expiryMillis)
}

func (f *follower) Delete(db int, hash uint64, key []byte) {
	f.told++
	f.Engine.Delete(Key{DB: db, Hash: hash, Bytes: key})
}

func (f *follower) Flush(db int)  { f.told++; f.Engine.Flush(db) }
func (f *follower) Swap(a, b int) { f.told++; f.Engine.Swap(a, b) }

// TestEffectsAreAllChanges: a sink that applies what it is told to an empty engine has the same state after every operation,
// whatever that was. A sink that comes and goes is told of the changes made meanwhile.
func TestEffectsAreAllChanges(t *testing.T) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	hasher := keyspace.NewHasher()
	e := New(hasher)
	now := start
	e.Advance(now)
	whole, partial := &follower{Engine: New(hasher)}, &follower{Engine: New(hasher)}
	e.Attach(whole)
	attached, missed := false, 0
	for step := range 20_000 {
		if random.IntN(100) == 0 {
			if attached = !attached; attached {
				e.Attach(partial)
			} else {
				e.Detach(partial)
			}
		}
		now += random.Int64N(2e8)
		e.Advance(now)
		whole.Advance(now)
		changes, told, toldPartial := e.Stats().Changes, whole.told, partial.told
		operate(t, random, e, hasher)
		if made := e.Stats().Changes - changes; uint64(whole.told-told) < made {
			t.Fatalf("step %d: %d changes, told of %d", step, made, whole.told-told)
		}
		if !attached {
			missed += whole.told - told
		}
		if partial.told-toldPartial > 0 && !attached {
			t.Fatalf("step %d: a detached sink was told", step)
		}
		if e.digest() != whole.digest() {
			t.Fatalf("step %d: the sink's state differs", step)
		}
	}
	if partial.told == 0 || missed == 0 || partial.told+missed != whole.told {
		t.Errorf("one sink was told of %d effects, the other of %d while it was attached and missed %d", whole.told, partial.told, missed)
	}
}

// A hoarder applies what it is told to a set of keys, as a Redis replica does: none leaves the set by itself.
type hoarder [Databases]map[string]bool

func (h *hoarder) Set(db int, _ uint64, key []byte, _ int64)          { h[db][string(key)] = true }
func (h *hoarder) SetString(db int, _ uint64, key, _ []byte, _ int64) { h[db][string(key)] = true }
func (h *hoarder) Delete(db int, _ uint64, key []byte)                { delete(h[db], string(key)) }
func (h *hoarder) Flush(db int)                                       { clear(h[db]) }
func (h *hoarder) Swap(a, b int)                                      { h[a], h[b] = h[b], h[a] }

// TestReclaimedEntriesAreTold: a copy that never expires keys has the engine's entries after every operation, so it is empty once
// all are dead and swept. Long keys and short ones, in many and in few groups, reach each place that reclaims entries.
func TestReclaimedEntriesAreTold(t *testing.T) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	hasher := keyspace.NewHasher()
	e := New(hasher)
	now := start
	e.Advance(now)
	var copied hoarder
	for db := range copied {
		copied[db] = map[string]bool{}
	}
	reclaimed := 0
	e.Attach(&copied)
	e.TellReclaimed(func(db int, key []byte) {
		reclaimed++
		if !copied[db][string(key)] {
			t.Fatalf("%q of database %d was reclaimed twice", key, db)
		}
		copied.Delete(db, 0, key)
	})
	compare := func() {
		t.Helper()
		for db, table := range e.databases {
			if table.Len() != len(copied[db]) {
				t.Fatalf("database %d has %d entries, the copy %d", db, table.Len(), len(copied[db]))
			}
			for key := range copied[db] {
				if table.Find(hasher.Sum([]byte(key)), []byte(key)) == nil {
					t.Fatalf("%q of database %d is only in the copy", key, db)
				}
			}
		}
	}
	for step := range 200_000 {
		now += random.Int64N(2e6)
		e.Advance(now)
		if step%500 == 0 {
			operate(t, random, e, hasher)
		}
		name := fmt.Appendf(nil, "%0*d", 1+random.IntN(3)*10, random.IntN(1_000_000))
		e.Store(Key{DB: random.IntN(3), Hash: hasher.Sum(name), Bytes: name}, now+random.Int64N(2e10))
		if step%1000 == 0 {
			compare()
		}
	}
	if reclaimed == 0 {
		t.Error("nothing was reclaimed by insertions")
	}
	for range 100 { // seconds
		now += 1e9
		e.Advance(now)
		e.Sweep(true)
	}
	compare()
	for db := range copied {
		if len(copied[db]) > 0 {
			t.Errorf("%d dead keys stay in database %d", len(copied[db]), db)
		}
	}
}

// operate does something with one of a few keys.
func operate(t *testing.T, random *rand.Rand, e *Engine, hasher keyspace.Hasher) {
	name := fmt.Appendf(nil, "k%d", random.IntN(40))
	key := Key{DB: random.IntN(3), Hash: hasher.Sum(name), Bytes: name}
	switch random.IntN(20) {
	case 0:
		e.Flush(key.DB)
	case 1:
		e.Swap(key.DB, random.IntN(3))
	case 2, 3:
		e.Delete(key)
	case 4, 5:
		e.Store(key, e.Now()+random.Int64N(4e9)-1e9)
	case 6:
		e.Sweep(true)
		if random.IntN(4) == 0 {
			e.Evict(Order(random.IntN(2)))
		}
	case 7:
		if e.Watched() == 0 {
			defer e.Unwatch(e.Watch(key))
		}
		e.Delete(key)
	case 8, 9, 10:
		requests := randomLimits(random, hasher)
		_, _ = e.ThrottleAll(requests) // some fail, which is to change nothing
	default:
		limit := gcra.Limit{MaxBurst: 3, Count: 2, Period: 1, Window: random.IntN(2) == 0}
		call, quantity := e.Throttle, random.Int64N(4)-1
		if quantity >= 0 {
			call = []func(*Key, *gcra.Limit, int64, *gcra.Decision) error{e.Throttle, e.Take, e.Debit}[random.IntN(3)]
		}
		var decision gcra.Decision
		if err := call(&key, &limit, quantity, &decision); err != nil {
			t.Fatal(err)
		}
	}
}
