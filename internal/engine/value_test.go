package engine

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/keyspace"
)

var midday = time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC).UnixNano()

func atMidday() *Engine {
	e := New(keyspace.NewHasher())
	e.Advance(midday)
	return e
}

func (e *Engine) keyNamed(db int, name string) Key {
	return Key{DB: db, Hash: e.hasher.Sum([]byte(name)), Bytes: []byte(name)}
}

var (
	bucketOf5  = gcra.Limit{MaxBurst: 4, Count: 5, Period: 1}
	slidingOf5 = gcra.Limit{Window: true, Kind: gcra.Sliding, Count: 5, Period: 1}
	logOf5     = gcra.Limit{Window: true, Kind: gcra.Log, Count: 5, Period: 1}
)

// Another core may use the engine as soon as the caller has let go of it, while the caller's key still has its place.
func TestAnnouncedPlaceIsTheCallers(t *testing.T) {
	e, callers := atMidday(), new(keyspace.Preload)
	key := e.keyNamed(0, "k")
	e.StoreString(key, []byte("x"), NoExpiry)
	first := callers.Add(e.databases[0], key.Hash, key.Bytes)
	callers.Run(e.now)
	e.SwapPreload(callers)
	if e.Announce(&key); key.place != first {
		t.Error("the key's place is not in the caller's memory")
	}
}

func TestMeasureAndViewAgreeWithValue(t *testing.T) {
	e, millis := atMidday(), midday/nanosPerMilli
	e.Store(e.keyNamed(0, "tat"), midday+5e9)
	e.Store(e.keyNamed(0, "dead tat"), midday+1)
	e.StoreString(e.keyNamed(0, "empty"), []byte{}, NoExpiry)
	e.StoreString(e.keyNamed(0, "long"), make([]byte, MaxStringBytes), millis+5000)
	e.StoreString(e.keyNamed(0, "dead"), []byte("x"), millis)
	e.Acquire(new(e.keyNamed(0, "pinned")), 1, 5000, []byte("id"))
	e.Advance(midday + 1e9)
	for _, name := range []string{"tat", "dead tat", "empty", "long", "dead", "pinned", "missing"} {
		key, before := e.keyNamed(0, name), e.Stats()
		v, live := e.Value(key)
		text, counted := string(v.AppendText(nil)), e.Stats().Since(before)
		if view, isLive := e.View(key); string(view.AppendText(nil)) != text || isLive != live {
			t.Errorf("%s: View differs from Value", name)
		}
		before = e.Stats()
		expiryMillis, length, isLive := e.Measure(key)
		if expiryMillis != v.ExpiryMillis || length != len(text) || isLive != live || e.Stats().Since(before) != counted {
			t.Errorf("%s: Measure returns %d, %d, %t, want %d, %d, %t", name, expiryMillis, length, isLive, v.ExpiryMillis, len(text), live)
		}
	}
}

func TestWhichValuesAreTATs(t *testing.T) {
	millis, tat := midday/nanosPerMilli, midday+5e9
	for _, c := range []struct {
		text   string
		expiry int64
		isTAT  bool
	}{
		{strconv.FormatInt(tat, 10), millis + 5000, true},
		{strconv.FormatInt(tat, 10), millis + 6000, true},
		{strconv.FormatInt(tat, 10), millis + 6001, false},
		{strconv.FormatInt(tat, 10), NoExpiry, false},
		{strconv.FormatInt(midday, 10), millis + 500, false}, // as a TAT it would be lost
		{"9999999999999999999", NoExpiry - 1, false},
		{"", millis, false},
	} {
		e := atMidday()
		e.StoreString(e.keyNamed(0, "k"), []byte(c.text), c.expiry)
		v, live := e.Value(e.keyNamed(0, "k"))
		if !live || v.IsTAT() != c.isTAT || string(v.AppendText(nil)) != c.text || !c.isTAT && (v.ExpiryMillis != c.expiry || v.Bytes == nil) {
			t.Errorf("%+v: %+v, live %t", c, v, live)
		}
	}
}

func TestStringLivesThroughItsLastMillisecond(t *testing.T) {
	e := atMidday()
	key := e.keyNamed(0, "k")
	e.StoreString(key, []byte("1"), midday/nanosPerMilli+10)
	watch := e.Watch(key)
	glimpse := e.Glimpse(watch)
	for _, after := range []int64{11*nanosPerMilli - 1, 11 * nanosPerMilli} {
		e.Advance(midday + after)
		if want := after < 11*nanosPerMilli; e.Live(key) != want || e.HasChanged(watch, glimpse) == want {
			t.Errorf("after %d ns: live %t, changed %t", after, e.Live(key), e.HasChanged(watch, glimpse))
		}
	}
}

// kindsOfCall are the ways to charge a key, each of which leaves another kind of value.
var kindsOfCall = []func(e *Engine, key *Key) error{
	func(e *Engine, key *Key) error { return e.Throttle(key, &bucketOf5, 1, new(gcra.Decision)) },
	func(e *Engine, key *Key) error { return e.Throttle(key, &slidingOf5, 1, new(gcra.Decision)) },
	func(e *Engine, key *Key) error { return e.Debit(key, &logOf5, 1, new(gcra.Decision)) },
	func(e *Engine, key *Key) error { _, err := e.Acquire(key, 5, 1000, key.Bytes); return err },
}

func TestLimitOnAnotherKindChangesNothing(t *testing.T) {
	counter := func(e *Engine, key *Key) error {
		e.StoreString(*key, []byte("3"), midday/nanosPerMilli+1000)
		return nil
	}
	for i, first := range append(kindsOfCall[:len(kindsOfCall):len(kindsOfCall)], counter) {
		for j, second := range kindsOfCall {
			e := atMidday()
			key := e.keyNamed(0, "k")
			_ = first(e, &key)
			before := e.digest()
			if err := second(e, &key); i != j && (!errors.Is(err, ErrWrongType) || e.digest() != before) || i == j && err != nil {
				t.Errorf("kind %d after kind %d: %v", j, i, err)
			}
			e.Advance(midday + 3e9)
			if err := second(e, &key); err != nil || e.Len(0) != 1 {
				t.Errorf("kind %d after kind %d has expired: %v, %d entries", j, i, err, e.Len(0))
			}
		}
	}
}

func TestBucketTakesTATWithAnotherExpiry(t *testing.T) {
	e := atMidday()
	key := e.keyNamed(0, "k")
	e.StoreString(key, strconv.AppendInt(nil, midday+600e6, 10), NoExpiry)
	var d gcra.Decision
	err := e.Throttle(&key, &bucketOf5, 1, &d)
	if v, _ := e.Value(key); err != nil || d.Remaining != 1 || v.TATNanos != midday+800e6 || e.Len(0) != 1 {
		t.Errorf("%+v, %v; the key has %+v", d, err, v)
	}
}

// A mirror forgets keys only when told to, as a Redis replica does.
type mirror struct {
	t      *testing.T
	of     *Engine
	values [Databases]map[string]Value
}

func (m *mirror) put(db int, key []byte, v Value) {
	old, had := m.values[db][string(key)]
	if added := !had || old.endNanos() <= m.of.Now(); m.of.HasAdded() != added {
		m.t.Fatalf("HasAdded of %q is not %t", key, added)
	}
	m.values[db][string(key)] = v.Clone()
}

func (m *mirror) Set(db int, _ uint64, key []byte, tatNanos int64) {
	m.put(db, key, TATValue(tatNanos))
}
func (m *mirror) Delete(db int, _ uint64, key []byte) { delete(m.values[db], string(key)) }
func (m *mirror) Flush(db int)                        { m.values[db] = map[string]Value{} }
func (m *mirror) Swap(a, b int)                       { m.values[a], m.values[b] = m.values[b], m.values[a] }

func (m *mirror) SetString(db int, _ uint64, key, value []byte, expiryMillis int64) {
	m.put(db, key, Value{Bytes: value, ExpiryMillis: expiryMillis})
}

func TestEffectsCoverBothTables(t *testing.T) {
	random, e := rand.New(rand.NewPCG(1, 1)), atMidday()
	m, copied := &mirror{t: t, of: e}, &follower{Engine: New(e.hasher)}
	m.Flush(0)
	m.Flush(1)
	e.Attach(m)
	e.Attach(copied)
	copied.Advance(e.Now())
	e.TellReclaimed(func(db int, key []byte) { m.Delete(db, 0, key) })
	steps := 60_000
	if invariants.Enabled {
		steps /= 10
	}
	for step := range steps {
		key := e.keyNamed(random.IntN(2), strconv.Itoa(random.IntN(1500)))
		switch r := random.IntN(10_000); {
		case r < 6000:
			_ = kindsOfCall[r%len(kindsOfCall)](e, &key)
		case r < 6500:
			other := e.keyNamed(key.DB, strconv.Itoa(random.IntN(1500)))
			_, _ = e.ThrottleAll([]Request{{Key: key, Limit: logOf5, Quantity: int64(r%4 - 1)}, {Key: other, Limit: bucketOf5, Quantity: 1}})
		case r < 7500:
			e.StoreString(key, make([]byte, r%100), []int64{NoExpiry, e.Now()/nanosPerMilli + int64(r%900) - 50}[min(1, r%8)])
		case r < 8000:
			e.Store(key, e.Now()+int64(r%900-50)*nanosPerMilli)
		case r < 8300:
			e.Delete(key)
		case r < 8600:
			_, _ = e.Release(&key, key.Bytes)
		case r < 9900:
			e.Advance(e.Now() + random.Int64N(3*nanosPerMilli))
			copied.Advance(e.Now())
		case r < 9930:
			e.Pack()
		case r < 9990:
			e.Sweep(true)
		case r < 9996:
			e.Evict(Order(r % 2))
		case r < 9999:
			e.Swap(0, 1)
		default:
			e.Flush(key.DB)
		}
		if step%(steps/20) == 0 {
			m.compare(copied.Engine)
		}
	}
}

func (m *mirror) compare(copied *Engine) {
	m.t.Helper()
	var digest uint64
	for db, values := range m.values {
		lasting := 0
		for key, v := range values {
			if v.ExpiryMillis == NoExpiry {
				lasting++
			}
			if v.endNanos() > m.of.Now() {
				digest ^= DigestOfValue(db, []byte(key), v)
			}
		}
		if _, got := m.of.Strings(db); got != lasting || m.of.Len(db) != len(values) {
			m.t.Fatalf("database %d has %d entries, %d lasting; its mirror %d, %d", db, m.of.Len(db), got, len(values), lasting)
		}
	}
	if m.of.digest() != digest || copied.digest() != digest {
		m.t.Fatalf("the engine has the digest %x and its follower %x, want the mirror's %x", m.of.digest(), copied.digest(), digest)
	}
}

func TestEvictExpiringSparesKeysWithoutExpiry(t *testing.T) {
	for _, order := range []Order{ByShares, AtRandom} {
		e, want := atMidday(), map[string]bool{}
		for i := range 2400 {
			key := e.keyNamed(i%2, strconv.Itoa(i))
			if i%5 < len(kindsOfCall) && i%3 == 0 {
				_ = kindsOfCall[i%5](e, &key)
				_, _ = e.Release(&key, key.Bytes) // permits have a test of their own
			} else {
				e.StoreString(key, key.Bytes, NoExpiry)
				want[string(key.Bytes)] = true
			}
		}
		evictAll := func(evict func(Order) (int, bool)) map[string]bool {
			for steps, more := 0, true; more; steps++ {
				if _, more = evict(order); steps > 10_000 {
					t.Fatalf("order %d: eviction does not end", order)
				}
			}
			left := map[string]bool{}
			for db := range 2 {
				e.each(db, func(key []byte, _ Value) { left[string(key)] = true })
			}
			return left
		}
		lastingBytes := func() int {
			byEvict, byEvictExpiring := e.SparedBytes()
			return byEvictExpiring - byEvict
		}
		if lastingBytes() >= e.UsedBytes() {
			t.Errorf("order %d: nothing seems evictable", order)
		}
		if left := evictAll(e.EvictExpiring); !maps.Equal(left, want) || lastingBytes() != e.UsedBytes() {
			t.Errorf("order %d: %d keys are left, want %d; %d of %d bytes last", order, len(left), len(want), lastingBytes(), e.UsedBytes())
		}
		if left := evictAll(e.Evict); len(left) > 0 || e.UsedBytes() > 0 {
			t.Errorf("order %d: Evict left %d keys in %d bytes", order, len(left), e.UsedBytes())
		}
	}
}

func TestCallsOnStringsAllocateNothing(t *testing.T) {
	e := atMidday()
	sliding, log, permits, plain := e.keyNamed(0, "s"), e.keyNamed(0, "l"), e.keyNamed(0, "p"), e.keyNamed(0, "c")
	requests := []Request{{Key: sliding, Limit: slidingOf5, Quantity: 1}, {Key: log, Limit: logOf5, Quantity: 1}}
	var d gcra.Decision
	calls := func() {
		e.Advance(e.Now() + 5e8)
		_, _ = e.ThrottleAll(requests)
		_ = e.Throttle(&log, &logOf5, 1, &d)
		_, _ = e.Acquire(&permits, 5, 1000, plain.Bytes)
		v, _ := e.Value(plain)
		e.StoreString(plain, v.Bytes, NoExpiry)
	}
	for range 10 {
		calls()
	}
	if n := testing.AllocsPerRun(100, calls); n != 0 || d.Limited {
		t.Errorf("%v allocations, %+v", n, d)
	}
}

// BenchmarkGrowingStates gives 64,000 keys five permits each, so that every call moves a record.
func BenchmarkGrowingStates(b *testing.B) {
	e := atMidday()
	keys := make([]Key, 64_000)
	for i := range keys {
		keys[i] = e.keyNamed(0, strconv.Itoa(1e15+i))
	}
	for i := 0; b.Loop(); i++ {
		round := i / len(keys) % 5
		if i%len(keys) == 0 && round == 0 {
			e.Flush(0)
			for e.Sweep(true) {
			}
		}
		if grant, err := e.Acquire(&keys[i%len(keys)], 5, 1000, keys[round].Bytes); err != nil || grant.Refused {
			b.Fatal(grant, err)
		}
	}
}
