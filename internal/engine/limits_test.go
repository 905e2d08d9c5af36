package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// randomLimits draws a call on some of a few keys, each with a limit that often changes, of either kind.
func randomLimits(random *rand.Rand, hasher keyspace.Hasher) (requests []Request) {
	for _, i := range random.Perm(8)[:1+random.IntN(5)] {
		name := fmt.Appendf(nil, "k%d", i)
		limit := gcra.Limit{MaxBurst: 3 + random.Int64N(20), Count: 5, Period: 1, Window: i%3 == 0}
		if random.IntN(100) == 0 {
			limit.Count = -1
		}
		key := Key{DB: i % 2, Hash: hasher.Sum(name), Bytes: name}
		requests = append(requests, Request{Key: key, Limit: limit, Quantity: random.Int64N(6) - 1})
	}
	return requests
}

// oneByOne is the model: a map, and a decision on each limit, all of which are forgotten if one refuses.
func oneByOne(requests []Request, model map[string]int64, now int64) (decisions []gcra.Decision, err error) {
	decisions = make([]gcra.Decision, len(requests))
	refused := false
	for i, r := range requests {
		if err := gcra.Decide(model[string(r.Key.Bytes)], now, &r.Limit, r.Quantity, &decisions[i]); err != nil {
			return nil, err
		}
		refused = refused || decisions[i].Limited
	}
	for i, r := range requests {
		switch d := &decisions[i]; {
		case refused && !d.Limited:
			if err := gcra.Decide(model[string(r.Key.Bytes)], now, &r.Limit, 0, d); err != nil {
				return nil, err
			}
			d.Limited, d.RetryAfter, d.RetryNanos = false, -1, 0
		case d.Write == gcra.Store:
			model[string(r.Key.Bytes)] = d.TAT
		case d.Write == gcra.Remove:
			delete(model, string(r.Key.Bytes))
		}
	}
	return decisions, nil
}

// throttleOver is ThrottleAll as a caller makes it who holds several engines.
func throttleOver(engineOf func(Key) *Engine, requests []Request, decisions []gcra.Decision) error {
	if err := CheckKeys(requests); err != nil {
		return err
	}
	refused := false
	for i := range requests {
		if err := engineOf(requests[i].Key).Decide(&requests[i], &decisions[i]); err != nil {
			return err
		}
		refused = refused || decisions[i].Limited
	}
	for i := range requests {
		e := engineOf(requests[i].Key)
		if refused {
			e.Refuse(&requests[i], &decisions[i])
		}
		e.CarryOut(&requests[i], &decisions[i])
	}
	return nil
}

// TestThrottleAllIsOneByOne: one engine, and three that share the keys, answer and store what the model does.
func TestThrottleAllIsOneByOne(t *testing.T) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	hasher := keyspace.NewHasher()
	model, whole, parts := map[string]int64{}, New(hasher), []*Engine{New(hasher), New(hasher), New(hasher)}
	engineOf := func(key Key) *Engine { return parts[key.Hash%3] }
	now, refused, failed := start, 0, 0
	const calls = 50_000
	for call := range calls {
		now += random.Int64N(4e8)
		for _, e := range append(parts, whole) {
			e.Advance(now)
		}
		requests := randomLimits(random, hasher)
		n := len(requests)
		gotOfParts := make([]gcra.Decision, n)
		before := whole.digest()
		probed, probeErr := whole.ProbeAll(requests)
		probed = slices.Clone(probed)
		if whole.digest() != before {
			t.Fatalf("call %d: a probe changed something", call)
		}
		if random.IntN(2) == 0 {
			for i := range requests {
				whole.Announce(&requests[i].Key)
			}
			whole.Preload()
		}
		got, err := whole.ThrottleAll(requests)
		errOfParts := throttleOver(engineOf, requests, gotOfParts)
		want, wantErr := oneByOne(requests, model, now)
		if err != wantErr || probeErr != wantErr || errOfParts != wantErr {
			t.Fatalf("call %d: errors %v, of a probe %v, of parts %v, want %v", call, err, probeErr, errOfParts, wantErr)
		}
		if whole.digest() != parts[0].digest()^parts[1].digest()^parts[2].digest() {
			t.Fatalf("call %d: the parts hold something else", call)
		}
		if err != nil {
			failed++
			continue
		}
		if !slices.Equal(got, want) || !slices.Equal(probed, want) || !slices.Equal(gotOfParts, want) {
			t.Fatalf("call %d:\n got %+v\nprobe %+v\nparts %+v\n want %+v", call, got, probed, gotOfParts, want)
		}
		if slices.ContainsFunc(got, func(d gcra.Decision) bool { return d.Limited }) {
			refused++
		}
		for _, r := range requests {
			key := r.Key
			if tatNanos, live := whole.Get(key); live && tatNanos != model[string(key.Bytes)] || !live && model[string(key.Bytes)] > now {
				t.Fatalf("call %d: %s has %d, want %d", call, key.Bytes, tatNanos, model[string(key.Bytes)])
			}
		}
	}
	if refused < calls/10 || refused > calls*9/10 || failed < calls/1000 {
		t.Errorf("of %d calls %d were refused and %d failed", calls, refused, failed)
	}
}

// TestThrottleAllStoresWhereKeysAre: calls on keys that are there, on dead ones and on new ones in any order, while the table grows,
// give each key its own TAT. An insertion moves entries that the same call has found, and takes the places of dead ones.
func TestThrottleAllStoresWhereKeysAre(t *testing.T) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	hasher := keyspace.NewHasher()
	e, model, now := New(hasher), map[string]int64{}, start
	check := func(name string) {
		key := Key{Hash: hasher.Sum([]byte(name)), Bytes: []byte(name)}
		if tatNanos, _ := e.peek(&key); tatNanos != max(model[name], now) {
			t.Fatalf("%s has %d, want %d", name, tatNanos-start, model[name]-start)
		}
	}
	for known := 100; known < 10_000; known += 10 {
		now += random.Int64N(1e9)
		e.Advance(now)
		requests := make([]Request, MaxLimits)
		for i, number := range random.Perm(known)[:MaxLimits] {
			name := fmt.Appendf(nil, "key:%d", number)
			requests[i].Key = Key{Hash: hasher.Sum(name), Bytes: name}
			requests[i].Limit = gcra.Limit{MaxBurst: 1e6, Count: 1, Period: 1}
			requests[i].Quantity = random.Int64N(200) - 20
		}
		want, err := oneByOne(requests, model, now)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := e.ThrottleAll(requests); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%v\n got %+v\nwant %+v", err, got, want)
		}
		for i := range requests {
			check(string(requests[i].Key.Bytes))
		}
	}
	for name := range model {
		check(name)
	}
}

func TestCheckKeys(t *testing.T) {
	hasher := keyspace.NewHasher()
	requests := make([]Request, MaxLimits+1)
	for i := range requests {
		name := fmt.Appendf(nil, "key:%d", i)
		requests[i].Key = Key{Hash: hasher.Sum(name), Bytes: name}
	}
	if err := CheckKeys(requests[:MaxLimits]); err != nil {
		t.Error("as many keys as may be:", err)
	}
	if err := CheckKeys(requests); err != ErrTooManyLimits {
		t.Error("one more:", err)
	}
	twice := []Request{requests[0], requests[1], requests[2], requests[1]}
	if err := CheckKeys(twice); err == nil || err.Error() != "ERR limit 3 has the key of limit 1: each limit needs a key of its own" {
		t.Error("a key twice:", err)
	}
	twice[3].Key.DB++
	if err := CheckKeys(twice); err != nil {
		t.Error("a key of the same name in another database:", err)
	}
}

// limitsOfUser has three limits for each of some users, as a gateway asks about them.
func limitsOfUser(hasher keyspace.Hasher, users int) [][]Request {
	calls := make([][]Request, users)
	for i := range calls {
		for j, limit := range []gcra.Limit{
			{MaxBurst: 100, Count: 100, Period: 1},
			{MaxBurst: 1000, Count: 5000, Period: 3600},
			{Count: 1_000_000, Period: 86400, Window: true},
		} {
			name := fmt.Appendf(nil, "{user:%d}:%d", i, j)
			calls[i] = append(calls[i], Request{Key: Key{Hash: hasher.Sum(name), Bytes: name}, Limit: limit, Quantity: 1})
		}
	}
	return calls
}

func TestThrottleAllAllocatesNothing(t *testing.T) {
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(start)
	many := slices.Concat(limitsOfUser(hasher, MaxLimits/3)...)
	if allocated := testing.AllocsPerRun(2_000, func() { // the last half of them are refused
		if _, err := e.ThrottleAll(many); err != nil {
			t.Fatal(err)
		}
	}); allocated != 0 {
		t.Errorf("%v allocations for a call of %d limits", allocated, len(many))
	}
}

// BenchmarkThrottleAll asks about three limits of one user after another, in one call and in three.
func BenchmarkThrottleAll(b *testing.B) {
	const users = 100_000
	hasher := keyspace.NewHasher()
	calls := limitsOfUser(hasher, users)
	run := func(name string, throttle func(e *Engine, requests []Request) error) {
		b.Run(name, func(b *testing.B) {
			e := New(hasher)
			e.Advance(start)
			for i := range calls { // so that all keys are there
				if err := throttle(e, calls[i]); err != nil {
					b.Fatal(err)
				}
			}
			next := 0
			for b.Loop() {
				requests := calls[next%users]
				for i := range requests {
					e.Announce(&requests[i].Key)
				}
				e.Preload()
				if err := throttle(e, requests); err != nil {
					b.Fatal(err)
				}
				next++
			}
		})
	}
	run("calls=1", func(e *Engine, requests []Request) error {
		_, err := e.ThrottleAll(requests)
		return err
	})
	run("calls=3", func(e *Engine, requests []Request) (err error) {
		var decision gcra.Decision
		for i := range requests {
			r := &requests[i]
			if err = e.Throttle(&r.Key, &r.Limit, r.Quantity, &decision); err != nil {
				return err
			}
		}
		return nil
	})
}
