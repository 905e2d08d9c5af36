package engine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

func (f *flood) ticketKey(db int, org string, n int) Key {
	return f.key(db, fmt.Sprintf("cl:{%s}%016d", org, n))
}

// reserve stores an open ticket of an organisation, whose name has three bytes, and one of its ten users.
func (f *flood) reserve(db int, org string, n int, ttl time.Duration) Key {
	r := limitstate.Record{AtNanos: f.now, Triples: []limitstate.Triple{
		{Caller: xxhash.Sum64String(fmt.Sprint(org, n%10))}, {Caller: xxhash.Sum64String(org)}, {Caller: xxhash.Sum64String(org)},
	}}
	key := f.ticketKey(db, org, n)
	f.StoreVerbatim(key, r.Append(nil), (f.now+int64(ttl))/nanosPerMilli)
	return key
}

func TestIndexFollowsTickets(t *testing.T) {
	f, random := newFlood(t), rand.New(rand.NewPCG(1, 2))
	for step := range 20_000 {
		db, n := random.IntN(2), random.IntN(3000)
		switch roll := random.IntN(10_000); {
		case roll < 1:
			f.Flush(db)
		case roll < 5:
			f.Swap(0, 1)
		case roll < 9:
			other := New(f.hasher)
			other.Adopt(f.Engine)
			f.Engine = other
		case roll < 20:
			f.EvictTickets()
		case roll < 100:
			f.Advance(f.now + int64(time.Second))
			f.Sweep(true)
		case roll < 300:
			f.StoreVerbatim(f.ticketKey(db, "org", n), []byte("text"), f.now/nanosPerMilli+9000)
		case roll < 1000:
			f.Delete(f.ticketKey(db, "org", n))
		case roll < 3000:
			f.Store(f.ticketKey(db, "org", n), f.now+int64(time.Minute))
		default:
			f.reserve(db, "org", n, time.Duration(1+random.IntN(100))*time.Second)
		}
		if step%250 > 0 {
			continue
		}
		for _, name := range []string{"org", "org3"} {
			caller, got, want := xxhash.Sum64String(name), map[string]int{}, map[string]int{}
			f.each(db, func(key []byte, v Value) {
				if limitstate.IsRecord(v.Bytes) && (name == "org" || key[len(key)-1] == '3') {
					want[string(key)]++
				}
			})
			for cursor, done := uint64(0), false; !done; done = cursor == 0 {
				cursor = f.ScanTickets(db, slot.Of([]byte("org")), caller, cursor, 7, func(key []byte, _ Value) { got[string(key)]++ })
			}
			foreign := len(got) - len(want) // two keys can have one entry, and dense segments are read whole
			maps.DeleteFunc(got, func(key string, _ int) bool { return want[key] == 0 })
			if !maps.Equal(got, want) || len(want) < denseTickets && foreign > 2 {
				t.Fatalf("step %d: %s has %d tickets, and the index finds %d of them, and %d others", step, name, len(want), len(got), foreign)
			}
		}
	}
	f.sweepAll()
}

// sweepAll lets all keys expire, after which no index may have an entry.
func (f *flood) sweepAll() {
	for range 100 {
		f.Advance(f.now + int64(time.Hour))
		f.Sweep(true)
	}
	if indexes, _ := f.HeapBytes(); indexes != 0 || f.OpenTickets() > 0 || f.Len(0)+f.Len(1) > 0 {
		f.t.Errorf("%d bytes of indexes, %d tickets and %d keys are left", indexes, f.OpenTickets(), f.Len(0)+f.Len(1))
	}
}

func TestRareSuffixesAreIndexed(t *testing.T) {
	for _, hasher := range []keyspace.Hasher{keyspace.NewHasher(), keyspace.NewHasher().ForSlots()} {
		f := &flood{Engine: New(hasher), t: t}
		f.Advance(start)
		for i := range 1000 {
			f.Store(f.key(0, fmt.Sprintf("cl:{org}[%d]:api:a:%[1]d/1h", i)), f.now+int64(time.Hour))
			f.StoreVerbatim(f.key(0, fmt.Sprintf("cl:{org}[%d]:api:b:l/%[1]ds", i)), []byte("log"), f.now/nanosPerMilli+3600_000)
			f.Advance(f.now + int64(20*time.Millisecond))
			f.Sweep(true)
		}
		for i := range 1000 {
			prefix, tried, found := fmt.Sprintf("cl:{org}[%d]", i), 0, 0
			f.EachSuffix(0, []byte(prefix), "login", func(suffix string) { t.Fatal("login has", suffix) })
			f.EachSuffix(0, []byte(prefix), "api", func(suffix string) {
				if tried++; f.Live(f.key(0, prefix+suffix)) {
					found++
				}
			})
			if found < 2 || tried > 70 {
				t.Fatalf("%s: %d keys were found by %d tries", prefix, found, tried)
			}
		}
		f.sweepAll()
	}
}

func TestWhichTicketsAreEvicted(t *testing.T) {
	const day = 24 * time.Hour
	spread := func(n int) string { return fmt.Sprintf("%03d", n%1000) }
	for name, fill := range map[string]func(f *flood) (kept Key){
		"an older ticket outlasts another organisation's flood": func(f *flood) Key {
			kept := f.reserve(0, "bob", 0, time.Minute)
			for n := range 5000 {
				f.Advance(f.now + 1000)
				f.reserve(0, "org", n, day)
			}
			return kept
		},
		"an older ticket outlasts a flood in another policy": func(f *flood) Key {
			kept, r := f.ticketKey(0, "bob", 0), limitstate.Record{AtNanos: f.now, Triples: []limitstate.Triple{{Policy: []byte("own")}}}
			f.StoreVerbatim(kept, r.Append(nil), f.now/nanosPerMilli+60_000)
			for n := range 5000 {
				f.Advance(f.now + 1000)
				f.reserve(0, spread(n), n, day)
			}
			return kept
		},
		"a renewed ticket outlasts younger ones": func(f *flood) Key {
			kept := f.reserve(0, "bob", 0, time.Minute)
			for n := range 5000 {
				f.Advance(f.now + 1000)
				f.reserve(0, spread(n), n, day)
			}
			v, _ := f.PeekValue(kept)
			f.Advance(f.now + 1000)
			f.StoreValue(kept, v)
			return kept
		},
		"a settled ticket outlasts another organisation's flood": func(f *flood) Key {
			kept := f.ticketKey(0, "bob", 0)
			f.Store(kept, f.now+int64(time.Minute))
			for n := range 10_000 {
				f.Store(f.ticketKey(0, "org", n), f.now+int64(day)+int64(n)*int64(time.Second))
			}
			return kept
		},
	} {
		f := newFlood(t)
		budget := f.key(0, "budget")
		f.Store(budget, f.now+int64(time.Hour))
		kept := fill(f)
		for goal, steps := f.UsedBytes()*2/3, 0; f.UsedBytes() > goal; steps++ {
			if f.EvictTickets(); steps > 10_000 {
				t.Fatalf("%s: eviction frees nothing", name)
			}
		}
		if !f.Live(kept) || !f.Live(budget) || f.Stats().EvictedBudgets != 0 {
			t.Errorf("%s: the ticket lives: %t, and the budget: %t", name, f.Live(kept), f.Live(budget))
		}
		f.sweepAll()
	}
}

func TestAbandonedTicketGoesBeforeTheMajority(t *testing.T) {
	for abandoned, want := range map[int64]drawnTicket{5: {3, 7, 30, 0, 0}, 15: {2, anyGroup, 10, 0, anyGroup}} {
		if got := chooseTicket([]drawnTicket{{1, 7, 30, 0, 0}, {2, 8, 10, 0, 0}, {3, 7, 20, 0, 0}}, abandoned); got != want {
			t.Errorf("abandoned before %d: got %v, want %v", abandoned, got, want)
		}
	}
}
