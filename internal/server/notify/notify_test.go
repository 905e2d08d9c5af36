package notify

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
)

const now = int64(1_800_000_000e9)

// A fixture is a notifier with its hooks on one shard.
type fixture struct {
	Notifier
	t        *testing.T
	shards   *shard.Set
	engine   *engine.Engine
	hooks    ShardEvents
	messages []string
}

func newFixture(t *testing.T, lines ...string) *fixture {
	f := &fixture{t: t, shards: shard.New(1)}
	f.engine = f.shards.At(0).Engine()
	f.engine.Advance(now)
	f.Offer = func(channel, payload string) { f.messages = append(f.messages, channel+" "+payload) }
	f.configure(lines...)
	return f
}

func (f *fixture) configure(lines ...string) {
	c := unittest.Config(f.t, lines...)
	f.Config = func() *config.Config { return c }
	f.HookEvents(f.shards.At(0), &f.hooks)
}

func (f *fixture) key(name string) engine.Key { return f.shards.Key(2, []byte(name)) }

// expect checks the messages since the last call.
func (f *fixture) expect(when string, want ...string) {
	f.t.Helper()
	if got, want := strings.Join(f.messages, ", "), strings.Join(want, ", "); got != want {
		f.t.Errorf("%s: got %q, want %q", when, got, want)
	}
	f.messages = nil
}

// refuse makes calls that want more than the limit holds.
func (f *fixture) refuse(name string, calls int) {
	key, limit := f.key(name), gcra.Limit{Count: 1, Period: 1}
	for range calls {
		var decision gcra.Decision
		if err := f.engine.Throttle(&key, &limit, 2, &decision); err != nil || !decision.Limited {
			f.t.Fatalf("%+v: %v", decision, err)
		}
	}
}

// churn has a key added, changed and evicted, one added and deleted, and one added that expires.
func (f *fixture) churn() {
	e := f.engine
	e.Store(f.key("a"), e.Now()+1e9)
	e.Store(f.key("a"), e.Now()+2e9)
	for more := true; more; {
		_, more = e.Evict(engine.AtRandom)
	}
	e.Store(f.key("b"), e.Now()+1e9)
	e.Delete(f.key("b"))
	e.Store(f.key("c"), e.Now()+1e9)
	for e.Len(2) > 0 {
		e.Advance(e.Now() + 1e9)
		e.Sweep(true)
	}
}

func TestNotify(t *testing.T) {
	const byKey, byEvent = "__keyspace@3__:k event", "__keyevent@3__:event k"
	for _, row := range []struct {
		letters string
		class   byte
		want    []string
	}{
		{`""`, EventOfKeys, nil},
		{"g", EventOfKeys, nil},
		{"KE", EventOfKeys, nil},
		{"Kg", EventOfKeys, []string{byKey}},
		{"Eg", EventOfKeys, []string{byEvent}},
		{"KEg", EventOfStrings, nil},
		{"KE$", EventOfStrings, []string{byKey, byEvent}},
		{"KA", EventExpired, []string{byKey}},
		{"KA", EventNew, nil},
		{"KAn", EventNew, []string{byKey}},
	} {
		f := newFixture(t, "notify-keyspace-events "+row.letters)
		f.Notify(row.class, "event", 3, []byte("k"))
		f.expect(row.letters+", class "+string(row.class), row.want...)
	}
}

// TestHooksFollowTheConfiguration: each call of HookEvents replaces the hooks of the one before.
func TestHooksFollowTheConfiguration(t *testing.T) {
	const (
		newA, newB, newC = "__keyevent@2__:new a", "__keyevent@2__:new b", "__keyevent@2__:new c"
		evicted, expired = "__keyevent@2__:evicted a", "__keyevent@2__:expired c"
	)
	f := newFixture(t)
	for _, row := range []struct {
		letters string
		want    []string
	}{
		{"En", []string{newA, newB, newC}},
		{"Ee", []string{evicted}},
		{"Ex", []string{expired}},
		{"EAn", []string{newA, evicted, newB, newC, expired}},
	} {
		f.configure("notify-keyspace-events " + row.letters)
		f.churn()
		f.expect(row.letters, row.want...)
	}
}

// TestEarlierEvictionsAreNotTold: a deletion is no eviction, whatever was evicted without hooks.
func TestEarlierEvictionsAreNotTold(t *testing.T) {
	f := newFixture(t)
	f.churn()
	f.configure("notify-keyspace-events Ee")
	f.engine.Store(f.key("k"), f.engine.Now()+1e9)
	f.engine.Delete(f.key("k"))
	f.expect("after a deletion")
}

// TestUnwantedEventsCostNothing: once events are turned off, no hook is left on the engine.
func TestUnwantedEventsCostNothing(t *testing.T) {
	f := newFixture(t, "notify-keyspace-events EAn", "notify-denied sample")
	f.configure()
	f.Config = func() *config.Config {
		t.Fatal("a hook has run")
		return nil
	}
	f.churn()
	f.refuse("k", 1)
}

// TestRefusalsAreSampled: a burst of 100 is published, then one in 10 ms, which counts those left out.
func TestRefusalsAreSampled(t *testing.T) {
	f := newFixture(t, "notify-denied sample")
	f.refuse("k", 99)
	f.messages = f.messages[98:]
	f.refuse("last", 5)
	f.expect("end of the burst", "__cell@2__:denied 1 k", "__cell@2__:denied 1 last")
	f.engine.Advance(now + 10e6 - 1)
	f.refuse("early", 1)
	f.expect("just before 10 ms")
	f.engine.Advance(now + 10e6)
	f.refuse("due", 2)
	f.expect("after 10 ms", "__cell@2__:denied 6 due")
	f.engine.Advance(now + 20e6)
	f.refuse("next", 1)
	f.expect("after 20 ms", "__cell@2__:denied 2 next")

	f.configure("notify-denied sample", "top-keys-privacy cut")
	f.engine.Advance(now + 30e6)
	f.refuse("user:123", 1)
	f.expect("with top-keys-privacy", "__cell@2__:denied 1 user...")
}

// TestLastRefusalsArePublished: they need no further refusal, and stay in their database.
func TestLastRefusalsArePublished(t *testing.T) {
	f := newFixture(t, "notify-denied sample")
	f.refuse("k", 103)
	f.messages = nil
	key := []byte("other")
	f.hooks.refused(5, key)
	clear(key)
	f.refuse("last", 1)
	f.configure("notify-denied sample", "notify-keyspace-events Ex")
	f.hooks.PublishRefusals(now + 10e6 - 1)
	f.expect("just before 10 ms")
	f.hooks.PublishRefusals(now + 10e6)
	f.expect("after 10 ms", "__cell@2__:denied 4 last")
	f.engine.Advance(now + 20e6)
	f.refuse("flood", 7)
	f.expect("during a flood in database 2", "__cell@5__:denied 1 other")

	f.hooks.PublishRefusals(now - 3600e9)
	f.hooks.PublishRefusals(now - 3598e9)
	f.expect("after the clock was set back", "__cell@2__:denied 7 flood")

	f.refuse("k", 200)
	f.messages = nil
	f.configure()
	f.hooks.PublishRefusals(now + 10e9)
	f.expect("after notify-denied no")
}
