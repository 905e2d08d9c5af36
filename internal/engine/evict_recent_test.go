package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// This file has floods on a short limit that has little of the memory.

// newFloodBesideBudgets returns an engine in which day-long keys take that much of the room.
func newFloodBesideBudgets(t *testing.T, keepsLong bool, percent int) *flood {
	f := newFlood(t)
	f.KeepLongLimits(keepsLong)
	for f.UsedBytes() < floodRoomBytes*percent/100 {
		f.add(10, 1)
	}
	return f
}

// logIn makes that many calls on a new key of a short limit, and returns the key's size.
func (f *flood) logIn(limit string, calls int) (bytes int) {
	f.keys++
	f.Advance(f.Now() + 1000)
	key := f.key(0, fmt.Sprintf("%s:%09d", limit, f.keys))
	for range calls {
		f.allows(key, hourLimit)
	}
	return keyspace.EntryBytes(len(key.Bytes))
}

// evictTo works as a server does, until the keys fit or the engine reports no work. It returns the number of steps.
func (f *flood) evictTo(bytes int, u eviction.Urgency) (steps int) {
	for f.TakeCensus(true) || f.UsedBytes() > bytes && f.EvictChosen([]*eviction.Census{f.Census()}, 0, u) {
		if steps++; steps > 10_000 {
			f.t.Fatalf("eviction does not end, with %d of %d bytes in use", f.UsedBytes(), bytes)
		}
	}
	return steps
}

// TestCallerWhoKeepsCallingOutlastsAnyBurst: it keeps its key if it calls once while the keys grow by 1/256.
func TestCallerWhoKeepsCallingOutlastsAnyBurst(t *testing.T) {
	const callers = 30
	seed := testenv.Seed()
	random := rand.New(rand.NewPCG(seed, 0))
	t.Log("seed", seed)
	for _, keepsLong := range []bool{false, true} {
		for _, calls := range []int{1, 5, 6} {
			f, allowed := newFloodBesideBudgets(t, keepsLong, 90), 0
			f.evictTo(floodRoomBytes, eviction.CanWait)
			for round := range 150 {
				for n := range callers * 5 {
					if f.allows(f.key(0, fmt.Sprint("login:", n/5)), hourLimit) {
						allowed++
					}
				}
				for left := f.filledBytes()/256 - 100; left > 0; {
					left -= f.logIn("login", calls)
					f.evictTo(floodRoomBytes, eviction.CanWait)
					if round >= 50 && random.IntN(300) == 0 {
						f.evictTo(f.UsedBytes()-random.IntN(floodRoomBytes/8), eviction.CanWait)
					}
				}
			}
			if evicted := f.Stats().Evicted; allowed != callers*5 || evicted < floodRoomKeys/4 {
				t.Errorf("keepsLong=%t, %d calls for each name: %d calls were allowed, want %d; %d keys were evicted",
					keepsLong, calls, allowed, callers*5, evicted)
			}
		}
	}
}

// TestEvictionWaitsForKeysInUse: it does no work meanwhile, and goes on when new keys have come or it cannot wait.
func TestEvictionWaitsForKeysInUse(t *testing.T) {
	for _, u := range []eviction.Urgency{eviction.CanWait, eviction.CannotWait} {
		f := newFloodBesideBudgets(t, true, 90)
		f.evictTo(floodRoomBytes, eviction.CanWait)
		const inUse = 200
		for range inUse {
			f.logIn("login", 5)
		}
		f.evictTo(0, eviction.CanWait)
		if steps, evicted := f.evictTo(0, eviction.CanWait), f.Stats().Evicted; steps > 0 || evicted > 0 {
			t.Fatalf("%d more steps were made and %d keys evicted, want none", steps, evicted)
		}
		for bytes := 0; u == eviction.CanWait && bytes <= f.filledBytes()/256; {
			bytes += f.logIn("login", 5)
		}
		if f.evictTo(0, u); f.Stats().Evicted < inUse/2 {
			t.Errorf("urgency %d: %d of %d keys were evicted", u, f.Stats().Evicted, inUse)
		}
	}
}

// TestGenerationsEndInASteadyFlood: the keys do not grow, since eviction keeps up. Yet it must not come to wait.
func TestGenerationsEndInASteadyFlood(t *testing.T) {
	f, mostBytes := newFloodBesideBudgets(t, true, 90), 0
	for range floodRoomKeys {
		f.logIn("login", 1)
		f.evictTo(floodRoomBytes, eviction.CanWait)
		mostBytes = max(mostBytes, f.UsedBytes())
	}
	if mostBytes > floodRoomBytes {
		t.Errorf("%d bytes were in use, want at most %d", mostBytes, floodRoomBytes)
	}
}

// TestFewShortKeysAreEvictedCheaply: two limits that lose keys in turn need the most censuses.
func TestFewShortKeysAreEvictedCheaply(t *testing.T) {
	f := newFloodBesideBudgets(t, true, 95)
	budgets, steps, censuses, last := f.keys, 0, 0, f.Census()
	for range floodRoomKeys / 2 {
		f.logIn("login", 1)
		f.logIn("reset", 1)
		steps += f.evictTo(floodRoomBytes, eviction.CanWait)
		if census := f.Census(); census != last {
			censuses, last = censuses+1, census
		}
	}
	if evicted := int(f.Stats().Evicted); censuses > evicted/100 || steps > evicted/7 || f.UsedBytes() > floodRoomBytes*101/100 {
		t.Errorf("%d censuses and %d steps have evicted %d keys, and left %d bytes", censuses, steps, evicted, f.UsedBytes())
	}
	if f.evictTo(0, eviction.CannotWait); f.Len(0) != budgets || f.Stats().EvictedBudgets != 0 {
		t.Errorf("%d keys are left, want the %d long ones; %d budgets were counted", f.Len(0), budgets, f.Stats().EvictedBudgets)
	}
}
