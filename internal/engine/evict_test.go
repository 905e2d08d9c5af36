package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// A flood fills an engine with day-long keys, which it evicts as a server at maxmemory does.
type flood struct {
	*Engine
	t    *testing.T
	keys int
}

const (
	floodRoomBytes = 300 << 10
	floodRoomKeys  = 10_000 // about as many as fit
)

var (
	dayLimit  = gcra.Limit{MaxBurst: 9, Count: 1, Period: 86400}
	hourLimit = gcra.Limit{MaxBurst: 4, Count: 5, Period: 3600}
)

func newFlood(t *testing.T) *flood {
	f := &flood{Engine: New(keyspace.NewHasher()), t: t}
	f.Advance(start)
	return f
}

func (f *flood) key(db int, name string) Key {
	return Key{DB: db, Hash: f.hasher.Sum([]byte(name)), Bytes: []byte(name)}
}

// allows makes a call for one token.
func (f *flood) allows(key Key, limit gcra.Limit) bool {
	var decision gcra.Decision
	if err := f.Throttle(&key, &limit, 1, &decision); err != nil {
		f.t.Fatal(err)
	}
	return !decision.Limited
}

// add makes new keys, with that many calls each.
func (f *flood) add(keys, calls int) {
	for range keys {
		f.keys++
		f.Advance(f.Now() + 1000)
		for range calls {
			f.allows(f.key(0, fmt.Sprintf("flood:%09d", f.keys)), dayLimit)
		}
		for f.UsedBytes() > floodRoomBytes {
			f.Evict(ByShares)
		}
	}
}

// TestFloodFreesNoCaller: callers that keep calling get exactly their limit, whichever database
// they are in and however often the flood uses each of its keys.
func TestFloodFreesNoCaller(t *testing.T) {
	for _, test := range []struct{ db, calls int }{{0, 1}, {0, 2}, {0, 3}, {5, 1}, {5, 2}} {
		f, allowed := newFlood(t), 0
		for range 200 {
			for caller := range 10 {
				if f.allows(f.key(test.db, fmt.Sprint("caller:", caller)), hourLimit) {
					allowed++
				}
			}
			f.add(floodRoomKeys/50, test.calls)
		}
		if allowed != 50 || f.Stats().Evicted < 2*floodRoomKeys {
			t.Errorf("%+v: %d calls were allowed, want 50; %d keys were evicted", test, allowed, f.Stats().Evicted)
		}
	}
}

// TestLevelFollowsWhatIsSpent: calls that spend nothing earn no protection, and a refund takes it away.
func TestLevelFollowsWhatIsSpent(t *testing.T) {
	for _, limit := range []gcra.Limit{
		{MaxBurst: 99, Count: 100, Period: 3600},
		{Count: 100, Period: 3600, Window: true},
		{Count: 100, Period: 3600, Window: true, Kind: gcra.Sliding},
		{Count: 100, Period: 3600, Window: true, Kind: gcra.Log},
	} {
		f, d, lowered := newFlood(t), new(gcra.Decision), limit
		lowered.MaxBurst, lowered.Count = 1, map[bool]int64{false: 100, true: 2}[limit.Window]
		refusing := Request{Key: f.key(0, "other"), Limit: hourLimit, Quantity: 6}
		for name, test := range map[string]struct {
			call func(k *Key)
			want eviction.Level
		}{
			"under a tenth": {func(k *Key) { f.Throttle(k, &limit, 7, d) }, eviction.Little},
			"a tenth":       {func(k *Key) { f.Throttle(k, &limit, 8, d) }, eviction.Some},
			"under half":    {func(k *Key) { f.Take(k, &limit, 47, d) }, eviction.Some},
			"half":          {func(k *Key) { f.Take(k, &limit, 48, d) }, eviction.Half},
			"debit":         {func(k *Key) { f.Debit(k, &limit, 500, d) }, eviction.Half},
			"late debit":    {func(k *Key) { f.DebitLate(k, &limit, 90, 0, d) }, eviction.Half},
			"several":       {func(k *Key) { f.ThrottleAll([]Request{{Key: *k, Limit: limit, Quantity: 90}}) }, eviction.Half},
			"lowered limit": {func(k *Key) { f.Throttle(k, &lowered, 1, d) }, eviction.Half},
			"too much":      {func(k *Key) { f.Throttle(k, &limit, 99, d) }, eviction.Little},
			"probe":         {func(k *Key) { f.Probe(k, &limit, 90, d) }, eviction.Little},
			"other refuses": {func(k *Key) { f.ThrottleAll([]Request{{Key: *k, Limit: limit, Quantity: 90}, refusing}) }, eviction.Little},
			"refund":        {func(k *Key) { f.Throttle(k, &limit, 90, d); f.Throttle(k, &limit, -90, d) }, eviction.Little},
			"set":           {func(k *Key) { v, _ := f.Value(*k); f.StoreValue(*k, v) }, eviction.Unknown},
		} {
			key := f.key(0, name)
			f.Throttle(&key, &limit, 2, d)
			test.call(&key)
			if entry, _, live := f.findValue(&key); !live || levelIn(entry.Use()) != test.want {
				t.Errorf("%+v, %s: level %d, want %d", limit, name, levelIn(entry.Use()), test.want)
			}
		}
	}
}

// TestNewKeysGetTimeForSecondUse: a caller that arrives during a flood is not evicted at once for
// having the nearest expiry.
func TestNewKeysGetTimeForSecondUse(t *testing.T) {
	f := newFlood(t)
	f.add(2*floodRoomKeys, 1)
	for caller := range 100 {
		key := f.key(0, fmt.Sprint("caller:", caller))
		f.allows(key, hourLimit)
		if f.add(floodRoomKeys/50, 1); !f.Live(key) {
			t.Errorf("caller %d was evicted", caller)
		}
	}
}

// TestNewcomerIsLimitedAmongSpentKeys: memory that is full of refused callers still has room for the next.
func TestNewcomerIsLimitedAmongSpentKeys(t *testing.T) {
	f, allowed := newFlood(t), 0
	f.add(2*floodRoomKeys, 11)
	for range 100 {
		if f.allows(f.key(0, "newcomer"), dayLimit) {
			allowed++
		}
		f.add(floodRoomKeys/100, 11)
	}
	if allowed != 10 {
		t.Errorf("%d calls were allowed", allowed)
	}
}

// TestCallersStayLimitedWhenTheirTurnComes: their limit has grown while another lost keys, so all its keys are new.
func TestCallersStayLimitedWhenTheirTurnComes(t *testing.T) {
	const callers = 100
	f, allowed, once := newFlood(t), 0, gcra.Limit{Count: 1, Period: 900}
	f.add(floodRoomKeys*6/5, 1)
	for round := range 200 {
		for caller := range callers {
			if f.allows(f.key(0, fmt.Sprint("otp:", caller)), once) {
				allowed++
			}
		}
		for n := range 30 {
			f.Advance(f.Now() + 1000)
			f.allows(f.key(0, fmt.Sprintf("otp:%04d%04d", round, n)), once)
		}
		for f.UsedBytes() > floodRoomBytes {
			f.Evict(ByShares)
		}
	}
	if allowed != callers || f.Stats().Evicted < 6000 {
		t.Errorf("%d calls were allowed, want %d; %d keys were evicted", allowed, callers, f.Stats().Evicted)
	}
}

// TestEvictionEndsWhileAllKeysAreUsed: a flood that keeps all its keys recent cannot jam eviction.
func TestEvictionEndsWhileAllKeysAreUsed(t *testing.T) {
	f := newFlood(t)
	f.add(2*floodRoomKeys, 1)
	for goal, steps := f.UsedBytes()/2, 0; f.UsedBytes() > goal; steps++ {
		f.each(0, func(key []byte, _ Value) { f.recent.Note(f.hasher.Sum(key)) })
		for range 4 {
			f.Evict(ByShares)
		}
		if steps > 200 {
			t.Fatalf("%d bytes are left", f.UsedBytes())
		}
	}
}

// TestEvictionOfRefusedKeysEnds: memory is freed even if every key is being refused.
func TestEvictionOfRefusedKeysEnds(t *testing.T) {
	f := newFlood(t)
	f.add(floodRoomKeys/2, 11)
	for steps, more := 0, true; more; steps++ {
		if _, more = f.Evict(ByShares); steps > 1000 {
			t.Fatalf("%d keys are left", f.Len(0))
		}
	}
	if f.UsedBytes() != 0 {
		t.Errorf("%d bytes are in use", f.UsedBytes())
	}
}

// TestEvictionEndsAtPermits: permits stay, also copies such as a replica gets, and all else goes.
func TestEvictionEndsAtPermits(t *testing.T) {
	for _, order := range []Order{ByShares, AtRandom} {
		f := newFlood(t)
		const permits = 1000
		for i := range permits / 2 {
			key := f.key(0, fmt.Sprint("held:", i))
			if _, err := f.Acquire(&key, 1, 1000, key.Bytes); err != nil {
				t.Fatal(err)
			}
			v, _ := f.Value(key)
			f.StoreValue(f.key(0, fmt.Sprint("copied:", i)), v)
			f.StoreString(f.key(0, fmt.Sprint("persisted:", i)), v.Bytes, NoExpiry) // nothing else would ever free it
			f.StoreString(f.key(0, fmt.Sprint("damaged:", i)), v.Bytes[:6], v.ExpiryMillis)
		}
		f.add(1000, 1)
		for steps, more := 0, true; more; steps++ {
			if _, more = f.Evict(order); steps > 1000 {
				t.Fatalf("order %d: eviction does not end", order)
			}
		}
		if spared, _ := f.SparedBytes(); f.Len(0) != permits || spared != f.UsedBytes() {
			t.Errorf("order %d: %d keys are left; %d of %d bytes are spared", order, f.Len(0), spared, f.UsedBytes())
		}
	}
}

// TestEvictionEndsAtAssignments: they stay whether they have an end or not.
func TestEvictionEndsAtAssignments(t *testing.T) {
	for _, order := range []Order{ByShares, AtRandom} {
		f := newFlood(t)
		const identities = 1000
		for i := range identities {
			ends := []int64{limitstate.Lasting, start/1e6 + 60_000}
			value, end := limitstate.EncodeAssignments([]limitstate.Assignment{{Subject: []byte("b"), EndMillis: ends[i%2]}})
			f.StoreVerbatim(f.key(0, fmt.Sprint("assigned:", i)), value, end)
		}
		f.add(1000, 1)
		for steps, more := 0, true; more; steps++ {
			if _, more = f.Evict(order); steps > 1000 {
				t.Fatalf("order %d: eviction does not end", order)
			}
		}
		if spared, _ := f.SparedBytes(); f.Len(0) != identities || spared != f.UsedBytes() {
			t.Errorf("order %d: %d keys are left; %d of %d bytes are spared", order, f.Len(0), spared, f.UsedBytes())
		}
	}
}

// TestCensusEndsWhenManyKeysGo: new keys take the room of those that went, so the shard is as large as at its
// census. But the limit that has shrunk may now be within its share, and must not be evicted by its old size.
func TestCensusEndsWhenManyKeysGo(t *testing.T) {
	const keys, logins = floodRoomKeys / 2, floodRoomKeys / 100
	login := func(f *flood, n int) Key { return f.key(1, fmt.Sprintf("login:%09d", n)) }
	for _, test := range []struct {
		name        string
		replace     func(f *flood)
		keepsCensus bool
	}{
		{"deleted", func(f *flood) {
			for n := range logins {
				f.Delete(login(f, n))
			}
			f.add(logins, 1)
		}, false},
		{"flushed", func(f *flood) {
			f.Flush(1)
			f.add(logins, 1)
		}, false},
		{"expired", func(f *flood) {
			for f.Len(1) > 0 {
				f.Advance(f.Now() + int64(time.Millisecond))
				f.Sweep(true)
			}
			f.add(logins, 1)
		}, false},
		// Keys come and go all the time on a busy server, which cannot afford a census for each few.
		{"one by one", func(f *flood) {
			for n := range logins {
				f.Delete(login(f, n))
				f.add(1, 1)
			}
		}, true},
	} {
		f := newFlood(t)
		f.add(keys, 1)
		for n := range logins {
			f.allows(login(f, n), gcra.Limit{Count: 1, Period: 1})
		}
		for f.TakeCensus(false) {
		}
		test.replace(f)
		if hasCensus := f.Census() != nil; hasCensus != test.keepsCensus {
			t.Errorf("%s: the census is still used: %t, want %t", test.name, hasCensus, test.keepsCensus)
		}
	}
}
