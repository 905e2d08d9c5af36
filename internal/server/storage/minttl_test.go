package storage

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestSkippedCallsDelayAShutdown on a full disk. There are more of them than one batch holds.
func TestSkippedCallsDelayAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 40_000
		f := start(t, vfstest.NewDisk(1), "appendonly yes")
		f.Shards.SetMinTTL(5 * time.Second)
		for i := range keys {
			key := f.Shards.Key(0, fmt.Append(nil, "key:", i))
			f.must(f.Shards.EngineOf(key).Throttle(&key, &gcra.Limit{Count: 100, Period: 60}, 1, &gcra.Decision{}))
		}
		f.disk.SetCapacity(0)
		if f.CompleteLog() == nil {
			t.Error("the AOF counts as complete")
		}
		f.disk.SetCapacity(-1)
		f.must(f.CompleteLog())
		if got := start(t, f.disk, "appendonly yes").Shards.Len(0); got != keys {
			t.Errorf("%d keys were restored", got)
		}
	})
}

// modelLimits returns the limits that are used on the keys of each name. All but those of "mixed"
// have one algorithm.
func modelLimits(t *testing.T) map[string][]gcra.Limit {
	month, err := calendar.Parse([]byte("month"))
	if err != nil {
		t.Fatal(err)
	}
	limits := map[string][]gcra.Limit{
		"bucket": {{MaxBurst: 19, Count: 100, Period: 60}, {MaxBurst: 5, Count: 10, Period: 1}, {MaxBurst: 9, Count: 1, Period: 3}},
		"WINDOW": {{Window: true, Count: 20, Calendar: month}},
	}
	for _, kind := range []gcra.WindowKind{gcra.Fixed, gcra.Sliding, gcra.Log} {
		for _, millis := range []int64{700, 1000, 2000, 8000, 900_000} {
			limit := gcra.Limit{Window: true, Kind: kind, Count: 20, Period: millis, Unit: gcra.Milliseconds}
			limits[kind.String()] = append(limits[kind.String()], limit)
		}
	}
	for _, name := range modelNames[:len(modelNames)-1] {
		limits["mixed"] = append(limits["mixed"], limits[name]...)
	}
	return limits
}

var modelNames = []string{"bucket", "WINDOW", "SLIDING", "LOG", "mixed"}

// A modelKey is what the promise says about a key.
type modelKey struct {
	engine.Key
	name     string
	limit    gcra.Limit  // of the next call
	takenBy  *gcra.Limit // of the last change if a crash may undo it, or else nil
	refundBy *gcra.Limit // of the last change if it was a refund, whose rest a rewrite may leave out
}

// A crashModel makes random calls, and compares what a crash leaves with what was in memory.
type crashModel struct {
	*fixture
	random *rand.Rand
	limits map[string][]gcra.Limit
	keys   []*modelKey
	minTTL time.Duration
	losses int // keys that were restored differently
}

// TestMinTTLCrashes: no restored limit is stricter than it was, or whole more than aof-min-ttl early.
// Everything else is restored exactly, and after a shutdown all is.
func TestMinTTLCrashes(t *testing.T) {
	losses := 0
	for seed := range uint64(testenv.Sizes(3, 12, 300)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				losses += runCrashModel(t, seed).losses
			})
		})
	}
	if losses == 0 {
		t.Error("no crash has cost a short-lived limit, so aof-min-ttl has skipped nothing")
	}
}

func runCrashModel(t *testing.T, seed uint64) *crashModel {
	time.Sleep(time.Until(time.Date(2025, 1, 31, 23, 59, 50, 0, time.UTC))) // a month is about to end
	m := &crashModel{random: rand.New(rand.NewPCG(seed, 0)), limits: modelLimits(t)}
	m.fixture = start(t, vfstest.NewDisk(seed), "appendonly yes", "appendfsync "+[]string{"always", "everysec"}[seed%2])
	for i := range 3 * len(modelNames) {
		name := modelNames[i%len(modelNames)]
		m.keys = append(m.keys, &modelKey{Key: m.Shards.Key(i%2, fmt.Append(nil, name, i)), name: name, limit: m.anyLimit(name)})
	}
	m.setMinTTL(5 * time.Second)
	for i := 0; i < 1500 && !t.Failed(); i++ {
		switch n := m.random.IntN(250); {
		case n < 4:
			m.crash()
		case n < 5:
			if m.random.IntN(2) == 0 { // calls go on between the two steps of a shutdown
				m.must(m.CompleteLog())
				m.step()
			}
			m.must(m.CloseLog())
			m.promiseAll()
			m.crash()
		case n < 7:
			m.rewrite()
		default:
			m.step()
		}
	}
	return m
}

func (m *crashModel) anyLimit(name string) gcra.Limit {
	return m.limits[name][m.random.IntN(len(m.limits[name]))]
}

func (m *crashModel) promiseAll() {
	for _, k := range m.keys {
		k.takenBy, k.refundBy = nil, nil
	}
}

func (m *crashModel) setMinTTL(minTTL time.Duration) {
	if minTTL < m.minTTL {
		m.promiseAll()
	}
	m.minTTL = minTTL
	m.Shards.SetMinTTL(minTTL)
}

// step lets time pass, changes the setting or runs a command, and does what precedes a reply.
func (m *crashModel) step() {
	k := m.keys[m.random.IntN(len(m.keys))]
	switch n := m.random.IntN(100); {
	case n < 15:
		time.Sleep(time.Duration(m.random.Int64N(int64(600 * time.Millisecond))))
		m.Shards.Advance(m.Clock.Now())
	case n < 17:
		m.setMinTTL([]time.Duration{0, 1, 5, 5, 60}[m.random.IntN(5)] * time.Second)
	case n < 27:
		k.limit = m.anyLimit(k.name)
	case n < 35:
		m.changeKey(k)
	default:
		m.callLimit(k)
	}
	m.Shards.HandOver(m.Clock.Now())
	m.AOF().Flush()
	m.must(m.AOF().Commit(m.AOF().Position()))
}

// changeKey changes a key in a way that no crash may undo.
func (m *crashModel) changeKey(k *modelKey) {
	e := m.Shards.EngineOf(k.Key)
	soon := e.Now() + 1 + m.random.Int64N(int64(3*time.Second))
	before := e.Stats().Changes
	v, live := e.PeekValue(k.Key)
	switch m.random.IntN(8) {
	case 0:
		e.Store(k.Key, soon) // as a ban does
	case 1:
		e.StoreString(k.Key, []byte("text"), soon/1e6)
	case 2:
		_, _ = e.Acquire(&k.Key, 3, 2000, []byte("holder")) // fails on a limit
	case 3:
		if live { // PERSIST or PEXPIRE
			e.StoreString(k.Key, v.AppendText(nil), []int64{engine.NoExpiry, soon/1e6 + 3000}[m.random.IntN(2)])
		}
	default:
		e.Delete(k.Key)
	}
	if e.Stats().Changes == before {
		return
	}
	if is, _ := e.PeekValue(k.Key); is.IsTAT() && is.TATNanos == v.TATNanos { // a rewrite takes it for the skipped state
		k.takenBy, k.refundBy = nil, cmp.Or(k.takenBy, k.refundBy)
	} else {
		k.takenBy, k.refundBy = nil, nil
	}
}

// callLimit takes tokens or gives them back. Calls on a key of another kind fail, and change nothing.
func (m *crashModel) callLimit(k *modelKey) {
	e, limit, quantity := m.Shards.EngineOf(k.Key), k.limit, 1+m.random.Int64N(3)
	if m.random.IntN(7) == 0 {
		quantity = -quantity
	}
	before := e.Stats().Changes
	var d gcra.Decision
	switch m.random.IntN(7) {
	case 0:
		_ = e.Take(&k.Key, &limit, quantity, &d)
	case 1:
		_ = e.Debit(&k.Key, &limit, quantity, &d)
	case 2:
		_ = e.DebitLate(&k.Key, &limit, quantity, m.random.Int64N(int64(2*time.Second)), &d)
	case 3:
		_ = e.Schedule(&k.Key, &limit, quantity, 2000, &d)
	case 4:
		_, _ = e.ThrottleAll([]engine.Request{{Key: k.Key, Limit: limit, Quantity: quantity}})
	default:
		_ = e.Throttle(&k.Key, &limit, quantity, &d)
	}
	if e.Stats().Changes == before {
		return
	}
	k.takenBy, k.refundBy = nil, nil
	switch isLong := limit.Calendar != nil || limit.Window && limit.Period > m.minTTL.Milliseconds(); {
	case isLong || m.minTTL == 0:
	case quantity > 0:
		k.takenBy = &limit
	default:
		k.refundBy = &limit
	}
}

// rewrite has calls go on between the pieces of a rewrite, and may crash before its end.
func (m *crashModel) rewrite() {
	rewrite, err := m.AOF().Rewrite(m.logHeader())
	m.must(err)
	crashes := m.random.IntN(3) == 0
	err = m.writeBase(m.AOF(), rewrite, func(i int, encode func()) error {
		if m.random.IntN(2) == 0 {
			m.step()
		}
		if crashes && m.random.IntN(10) == 0 {
			m.breakDisk() // so that nothing is cleaned up
			return errDisk
		}
		return directly(i, encode)
	})
	if err == errDisk {
		m.disk.FailWith(nil)
		m.crash()
		return
	}
	m.must(err)
	m.afterRewrite()
}

func (m *crashModel) afterRewrite() {
	for _, k := range m.keys {
		if k.refundBy != nil {
			k.takenBy = k.refundBy
		}
	}
}

// crash kills the server, under appendfsync always by a power cut, and goes on with a new one.
func (m *crashModel) crash() {
	if m.Config().AppendFsync == "always" {
		m.disk.Crash()
	}
	old, options := m.Shards, m.Options
	options.Shards = shard.New(old.Count()).ForPolicies()
	m.Store = New(options)
	m.load()
	m.Shards.SetMinTTL(m.minTTL)
	for _, k := range m.keys {
		oldKey := k.Key
		k.Key = m.Shards.Key(k.DB, k.Bytes)
		m.compare(k, old.EngineOf(oldKey), &oldKey)
	}
	m.promiseAll()
}

func (m *crashModel) compare(k *modelKey, old *engine.Engine, oldKey *engine.Key) {
	restored := m.Shards.EngineOf(k.Key)
	was, _ := old.PeekValue(*oldKey)
	is, _ := restored.PeekValue(k.Key)
	if reflect.DeepEqual(was, is) {
		return
	}
	m.losses++
	if k.takenBy == nil || is.ExpiryMillis > was.ExpiryMillis {
		m.t.Fatalf("%s was %v and is %v", k.Bytes, was, is)
	}
	if s, _, _ := old.Standing(oldKey, k.takenBy); s.FullNanos > uint64(m.minTTL) {
		m.t.Fatalf("%s has lost calls %v before it was whole, with aof-min-ttl %v", k.Bytes, time.Duration(s.FullNanos), m.minTTL)
	}
	limits := []gcra.Limit{*k.takenBy}
	if k.name != "mixed" { // a state that another period has replaced would show under that period
		limits = m.limits[k.name]
	}
	for _, limit := range limits {
		if limit.Kind == gcra.Log && limit.Period > k.takenBy.Period {
			continue // it counts tokens that are over, which a log keeps until its next call
		}
		before, _, _ := old.Standing(oldKey, &limit)
		after, _, err := restored.Standing(&k.Key, &limit)
		if err != nil || after.Remaining < before.Remaining || after.Owed > before.Owed || after.FullNanos > before.FullNanos {
			m.t.Fatalf("under %+v, %s stood at %+v and is stricter now: %+v, %v", limit, k.Bytes, before, after, err)
		}
	}
}
