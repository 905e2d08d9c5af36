package stats

import (
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/keyspace"
)

const start = 1_700_000_000 * clock.NanosPerSecond

var hasher = keyspace.NewHasher()

func newEngine() *engine.Engine {
	e := engine.New(hasher)
	e.Advance(start)
	return e
}

// throttle calls a limit of one token a minute for each of the keys.
func throttle(t *testing.T, e *engine.Engine, db int, keys ...string) {
	t.Helper()
	for _, name := range keys {
		key := engine.Key{DB: db, Hash: hasher.Sum([]byte(name)), Bytes: []byte(name)}
		if err := e.Throttle(&key, &gcra.Limit{Count: 1, Period: 60}, 1, new(gcra.Decision)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCollectAddsUpTheLoops(t *testing.T) {
	s := newRegistry(t)
	engines := []*engine.Engine{newEngine(), newEngine()}
	throttle(t, engines[0], 0, "a", "a", "a")
	throttle(t, engines[1], 0, "b")
	throttle(t, engines[1], 3, "c")
	for i, p := range s.Loops {
		var tally observe.Tally
		p.Settle(&tally, start-int64(clock.Tick)) // rates are measured from here
		tally.Count(0, 10*(i+1), time.Millisecond, false)
		tally.InputBytes, tally.OutputBytes = 100, 400
		p.Settle(&tally, start)
		s.Shards[i].Update(engines[i], start)
		s.Shards[i].CountSweep(time.Microsecond, i == 0)
		p.SetClients(observe.Clients{Waiting: 2 + i, LongestInput: 7 - i})
		p.Use(func(r *observe.Record) { r.Passes.Record(100, 4) })
		if got, want := s.Shards[i].TableBytes(), int64(engines[i].UsedBytes()); got != want {
			t.Errorf("loop %d: %d bytes of tables, want %d", i, got, want)
		}
	}
	got := s.Collect()
	for _, row := range []struct {
		name      string
		got, want any
	}{
		{"commands", got.Commands, uint64(30)},
		{"rates", [3]float64{got.CommandRate, got.InputRate, got.OutputRate}, [3]float64{300, 2000, 8000}},
		{"clients", got.Clients, observe.Clients{Waiting: 5, LongestInput: 7}},
		{"decisions", [2]uint64{got.Engine.Allowed, got.Engine.Limited}, [2]uint64{3, 2}},
		{"keys", got.Keys, [engine.Databases]int{0: 2, 3: 1}},
		{"TTLs", got.TTLNanos, [engine.Databases]float64{0: 120e9, 3: 60e9}},
		{"bytes", got.Bytes, engines[0].Bytes() + engines[1].Bytes()},
		{"sweeps", [2]int64{got.SweepNanos, int64(got.SweepsCutShort)}, [2]int64{2000, 1}},
		{"passes", s.Passes().Total(), uint64(8)},
	} {
		if row.got != row.want {
			t.Errorf("%s: %+v, want %+v", row.name, row.got, row.want)
		}
	}
	want := []LoopTotals{{Keys: 1, Decisions: 3, Commands: 10}, {Keys: 2, Decisions: 2, Commands: 20}}
	if !slices.Equal(got.ByLoop, want) {
		t.Errorf("by loop: %+v, want %+v", got.ByLoop, want)
	}
}

// TestResetKeepsKeysAndChanges: INFO compares the number of changes with the last snapshot's.
func TestResetKeepsKeysAndChanges(t *testing.T) {
	s, e := newRegistry(t), newEngine()
	throttle(t, e, 0, "a", "a", "b")
	var tally observe.Tally
	tally.Count(0, 3, time.Millisecond, true)
	s.Loops[1].Settle(&tally, start)
	s.Shards[1].Update(e, start)
	s.Shards[1].CountSweep(time.Second, true)
	s.Reset()
	throttle(t, e, 0, "c")
	s.Shards[1].Update(e, start)
	got := s.Collect()
	if got.Engine != (engine.Stats{Allowed: 1, AllowedCalls: 1, Misses: 1, Changes: 3}) || got.ByLoop[1] != (LoopTotals{Keys: 3, Decisions: 1}) {
		t.Errorf("after the reset: %+v, %+v", got.Engine, got.ByLoop[1])
	}
	if got.SweepNanos != 0 || got.SweepsCutShort != 0 {
		t.Errorf("after the reset, sweeps have taken %d ns, and %d were cut short", got.SweepNanos, got.SweepsCutShort)
	}
}

func TestTTLsAreSampledOnceATickAndForFirstKeys(t *testing.T) {
	s, e := newRegistry(t), newEngine()
	for _, step := range []struct {
		name    string
		after   time.Duration
		db      int
		sampled time.Duration // when the TTL of database 0 was last sampled
	}{
		{"the first key", 0, 0, 0},
		{"just before a tick", clock.Tick - 1, 0, 0},
		{"a tick", clock.Tick, 0, clock.Tick},
		{"another database's first key", clock.Tick + 1, 1, clock.Tick + 1},
	} {
		e.Advance(start + int64(step.after))
		throttle(t, e, step.db, "a")
		s.Shards[0].Update(e, e.Now())
		if got, want := time.Duration(s.Collect().TTLNanos[0]), time.Minute-step.sampled; got != want {
			t.Errorf("%s: a TTL of %v, want %v", step.name, got, want)
		}
	}
}
