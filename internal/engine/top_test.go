package engine

import (
	"fmt"
	"math"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// scores returns those of a ranking, by key.
func scores(e *Engine, by Ranking) map[string]float64 {
	found := map[string]float64{}
	for _, entry := range e.Top(by) {
		found[entry.Key] = entry.Score
	}
	return found
}

// TestRefusalsAreRanked: each refusal counts, by whichever command.
func TestRefusalsAreRanked(t *testing.T) {
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(1_800_000_000_000_000_000)
	key := func(name string) *Key { return &Key{Hash: hasher.Sum([]byte(name)), Bytes: []byte(name)} }
	limit, d := gcra.Limit{MaxBurst: 1, Count: 1, Period: 3600}, gcra.Decision{}
	throttleAll := func(requests ...Request) error {
		_, err := e.ThrottleAll(requests)
		return err
	}
	for range 5 {
		for _, err := range []error{
			e.Throttle(key("a"), &limit, 1, &d), e.Throttle(key("a"), &limit, 0, &d), e.Probe(key("a"), &limit, 1, &d), // 3 refusals
			e.Take(key("b"), &limit, 3, &d), // 4
			throttleAll(Request{Key: *key("a"), Limit: limit, Quantity: 1}, Request{Key: *key("c"), Limit: limit, Quantity: 1}), // 4 of a, none of c
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := fmt.Sprint(scores(e, ByRefusals)); got != "map[a:8 b:4]" {
		t.Error(got)
	}
}

// TestFloodsAreSampled: in a flood of refusals each key still has about as many as it got.
func TestFloodsAreSampled(t *testing.T) {
	const keys, rounds = 16, 50_000
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(1_800_000_000_000_000_000)
	limit, d := gcra.Limit{Count: 1, Period: 3600}, gcra.Decision{}
	for range rounds {
		for i := range keys {
			name := []byte{byte(i)}
			if err := e.Throttle(&Key{Hash: hasher.Sum(name), Bytes: name}, &limit, 2, &d); err != nil || !d.Limited {
				t.Fatal(d, err)
			}
		}
	}
	refused := scores(e, ByRefusals)
	for i := range keys {
		if share := refused[string([]byte{byte(i)})] / rounds; math.Abs(share-1) > 0.1 {
			t.Errorf("%d has %.2f of its refusals", i, share)
		}
	}
}

// TestAllowedAreSampled: clients that ask for their keys in turn have each of them counted, whatever their number and
// their quantities.
func TestAllowedAreSampled(t *testing.T) {
	const rounds = 100_000
	for _, keys := range []int{3, 32, 64}[:testenv.Sizes(1, 3, 3)] {
		hasher := keyspace.NewHasher()
		e := New(hasher)
		e.Advance(1_800_000_000_000_000_000)
		limit, d := gcra.Limit{MaxBurst: 1 << 40, Count: 1 << 20, Period: 1}, gcra.Decision{}
		quantities := []int64{1, 5, 63, 1000}
		neighbours := map[uint64]int{} // by the set of places in package topk
		for i := range keys {
			neighbours[hasher.Sum([]byte{byte(i)})%32]++
		}
		for range rounds {
			for i := range keys {
				name := []byte{byte(i)}
				if err := e.Throttle(&Key{Hash: hasher.Sum(name), Bytes: name}, &limit, quantities[i%4], &d); err != nil || d.Limited {
					t.Fatal(d, err)
				}
			}
		}
		calls, tokens := scores(e, ByCalls), scores(e, ByTokens)
		for i := range keys {
			name, quantity := []byte{byte(i)}, float64(quantities[i%4])
			if neighbours[hasher.Sum(name)%32] > 8 {
				continue // a set has no more places
			}
			if share := calls[string(name)] / rounds; math.Abs(share-1) > 0.15 {
				t.Errorf("%d keys: %d of them has %.2f of its calls", keys, i, share)
			}
			if share := tokens[string(name)] / rounds / quantity; math.Abs(share-1) > 0.15 {
				t.Errorf("%d keys: %d of them has %.2f of its tokens", keys, i, share)
			}
		}
	}
}

// Large calls are sampled when many come at once, but keep their shares. A few are all counted, and
// so is one that is far larger than the rest.
func TestLargeCallsAreSampled(t *testing.T) {
	e := New(keyspace.NewHasher())
	const now = 1_800_000_000_000_000_000
	// With its name for a hash, each key has a set of the sketch to itself.
	take := func(name byte, tokens int64) { e.countAllowed(&Key{Hash: uint64(name), Bytes: []byte{name}}, tokens) }
	const rounds = 40_000
	for round := range int64(rounds) {
		if round%32 == 0 {
			e.Advance(now + round)
		}
		take('a', 1000)
		take('b', 5000)
		take('c', 300)
		take('d', 100_000)
	}
	take('g', 1e9)
	e.Advance(now + rounds)
	take('h', 256)
	calls, tokens := scores(e, ByCalls), scores(e, ByTokens)
	for name, quantity := range map[string]float64{"a": 1000, "b": 5000, "c": 300, "d": 100_000} {
		if math.Abs(calls[name]/rounds-1) > 0.15 || math.Abs(tokens[name]/rounds/quantity-1) > 0.15 {
			t.Errorf("%s: %.0f calls and %.0f tokens, of %d calls of %.0f", name, calls[name], tokens[name], rounds, quantity)
		}
	}
	if math.Round(calls["g"]) != 1 || math.Abs(tokens["g"]/1e9-1) > 1e-6 || math.Round(tokens["h"]) != 256 {
		t.Errorf("calls %v, tokens %v", calls, tokens)
	}
}
