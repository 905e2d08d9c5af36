package engine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// A leveledFollower is a follower that takes the levels too.
type leveledFollower struct {
	follower
	level *eviction.Level
}

func (f *leveledFollower) ReadLevelsFrom(level *eviction.Level) { f.level = level }

func (f *leveledFollower) Set(db int, hash uint64, key []byte, tatNanos int64) {
	f.told++
	f.StoreLeveled(Key{DB: db, Hash: hash, Bytes: key}, tatNanos, *f.level)
}

func (f *leveledFollower) SetString(db int, hash uint64, key, value []byte, expiryMillis int64) {
	f.told++
	f.StoreVerbatimLeveled(Key{DB: db, Hash: hash, Bytes: key}, value, expiryMillis, *f.level)
}

// contents describes each live key of database 0, and counts those that are kept.
func contents(e *Engine) (all map[string]string, kept int) {
	all = map[string]string{}
	visit := func(key []byte, v Value) {
		isKept := e.VisitedLevel(0, v) == eviction.Unknown
		all[string(key)] = fmt.Sprintf("%q until %d, kept: %t", v.AppendText(nil), v.ExpiryMillis, isKept)
		if isKept {
			kept++
		}
	}
	for cursor := e.ScanSegmentValues(0, 0, visit); cursor != 0; {
		cursor = e.ScanSegmentValues(0, cursor, visit)
	}
	return all, kept
}

func keeping(hasher keyspace.Hasher) *Engine {
	e := New(hasher)
	e.KeepLongLimits(true)
	e.Advance(start)
	return e
}

func writeAny(random *rand.Rand, e *Engine, hasher keyspace.Hasher) {
	name := fmt.Appendf(nil, "k%02d", random.IntN(30))
	key := Key{Hash: hasher.Sum(name), Bytes: name}
	period := []int64{60, 3600, 3601, 86400}[random.IntN(4)]
	limit := gcra.Limit{MaxBurst: 9, Count: 10, Period: period, Window: random.IntN(2) == 0, Kind: gcra.WindowKind(random.IntN(3))}
	var d gcra.Decision
	switch random.IntN(6) {
	case 0:
		e.Delete(key)
	case 1:
		e.StoreString(key, []byte(strings.Repeat("7", random.IntN(40))), e.now/nanosPerMilli+period*1000)
	case 2:
		e.StoreString(key, []byte("1"), NoExpiry)
	case 3:
		_ = e.Debit(&key, &limit, random.Int64N(7)-3, &d) // the key may be of another kind
	default:
		_ = e.Throttle(&key, &limit, random.Int64N(4), &d)
	}
}

// TestUndoLogIsAllOrNothing: a step that fits leaves what the same writes leave without an undo log, and any other
// leaves what was there. Sinks follow either way.
func TestUndoLogIsAllOrNothing(t *testing.T) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random, hasher := rand.New(rand.NewPCG(seed, 1)), keyspace.NewHasher()
	guarded, free := keeping(hasher), keeping(hasher)
	sink := &leveledFollower{follower: follower{Engine: keeping(hasher)}}
	guarded.Attach(sink)
	var undo UndoLog
	outcomes := map[bool]int{}
	for step := range 4000 {
		now := guarded.now + random.Int64N(int64(20*time.Second))
		for _, e := range []*Engine{guarded, free, sink.Engine} {
			e.Advance(now)
		}
		writes, writesSeed := 1+random.IntN(4), random.Uint64()
		writeAll := func(e *Engine) {
			for i, same := 0, rand.New(rand.NewPCG(writesSeed, 2)); i < writes; i++ {
				writeAny(same, e, hasher)
			}
		}
		stats, told, changes, isTold := guarded.Stats(), sink.told, guarded.ChangeCount(), false
		fits := true
		if shortage := Shortage(random.IntN(3)); shortage == NoShortage {
			writeAll(guarded)
		} else {
			undo.Begin(shortage)
			undo.Join(guarded)
			writeAll(guarded)
			guarded.OnCommit(func() { isTold = true })
			if sink.told != told || isTold {
				t.Fatalf("step %d: a change was told while the undo log was open", step)
			}
			fits = undo.End()
			outcomes[fits]++
			if isTold != fits || !fits && (sink.told != told || guarded.Stats() != stats) || guarded.ChangeCount() < changes {
				t.Fatalf("step %d: fits: %t, told: %t and %d effects, %+v after %+v", step, fits, isTold, sink.told-told, guarded.Stats(), stats)
			}
		}
		if fits {
			writeAll(free)
		}
		want, _ := contents(free)
		for name, e := range map[string]*Engine{"engine": guarded, "sink": sink.Engine} {
			if got, _ := contents(e); !maps.Equal(got, want) {
				t.Fatalf("step %d, fits: %t: the %s has\n%v, want\n%v", step, fits, name, got, want)
			}
		}
	}
	if outcomes[true] < 100 || outcomes[false] < 100 {
		t.Errorf("outcomes: %v", outcomes)
	}
}

func TestWhichKeysAreKept(t *testing.T) {
	hasher := keyspace.NewHasher()
	key := Key{Hash: hasher.Sum([]byte("k")), Bytes: []byte("k")}
	throttle := func(limit gcra.Limit, quantity int64) func(*Engine) {
		return func(e *Engine) {
			if err := e.Throttle(&key, &limit, quantity, new(gcra.Decision)); err != nil {
				t.Fatal(err)
			}
		}
	}
	set := func(life time.Duration) func(*Engine) {
		return func(e *Engine) { e.StoreString(key, []byte("1"), (e.now+int64(life))/nanosPerMilli) }
	}
	incr := func(e *Engine) { e.StoreString(key, []byte("1"), NoExpiry) }
	minutely, daily := gcra.Limit{MaxBurst: 4, Count: 5, Period: 60}, gcra.Limit{MaxBurst: 99, Count: 100, Period: 86400}
	for name, row := range map[string]struct {
		steps  []func(*Engine)
		isKept bool
	}{
		"a bucket of an hour":           {[]func(*Engine){throttle(gcra.Limit{MaxBurst: 100, Count: 100, Period: 3600}, 1)}, false},
		"a burst that takes an hour":    {[]func(*Engine){throttle(gcra.Limit{MaxBurst: 3600, Count: 1, Period: 1}, 1)}, false},
		"a burst that takes longer":     {[]func(*Engine){throttle(gcra.Limit{MaxBurst: 3601, Count: 1, Period: 1}, 1)}, true},
		"one call of a hundred a day":   {[]func(*Engine){throttle(daily, 1)}, true},
		"a refusal of a long limit":     {[]func(*Engine){throttle(daily, 100), throttle(daily, 1)}, true},
		"a refusal of a long log":       {[]func(*Engine){throttle(gcra.Limit{Count: 1, Period: 7200, Window: true, Kind: gcra.Log}, 1), throttle(gcra.Limit{Count: 1, Period: 7200, Window: true, Kind: gcra.Log}, 1)}, true},
		"a calendar day":                {[]func(*Engine){throttle(gcra.Limit{Count: 5, Window: true, Calendar: &gcra.Calendar{Period: gcra.Day}}, 1)}, true},
		"a counter of an hour":          {[]func(*Engine){incr, set(time.Hour)}, false},
		"a counter without an expiry":   {[]func(*Engine){set(time.Hour), incr}, true},
		"a daily counter near its end":  {[]func(*Engine){set(24 * time.Hour), set(time.Minute)}, true},
		"a short key that is prolonged": {[]func(*Engine){set(time.Minute), set(24 * time.Hour)}, true},
		"a key from elsewhere":          {[]func(*Engine){func(e *Engine) { e.StoreValue(key, TATValue(e.now+1e9)) }}, true},
		"a key from 1.0.0":              {[]func(*Engine){func(e *Engine) { e.StoreLeveled(key, e.now+1e9, eviction.Little) }}, true},
		"the same, after its next call": {[]func(*Engine){func(e *Engine) { e.StoreLeveled(key, e.now+1e9, eviction.Little) }, throttle(minutely, 1)}, false},
		"a key from another policy": {[]func(*Engine){
			func(e *Engine) { e.KeepLongLimits(false) }, throttle(daily, 1), func(e *Engine) { e.KeepLongLimits(true) }}, true},
	} {
		e := keeping(hasher)
		for _, step := range row.steps {
			step(e)
		}
		spared, _ := e.SparedBytes()
		if _, kept := contents(e); kept == 1 != row.isKept || spared > 0 != row.isKept {
			t.Errorf("%s: %d keys and %d bytes are kept", name, kept, spared)
		}
	}
}
