package limiter

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// outages are ways in which a charge certainly does not take effect.
var outages = map[string]func(*fakeStore, *Limiter){
	"killed": func(f *fakeStore, _ *Limiter) {
		f.set(func() { f.down = true; f.cutConnections() })
		synctest.Wait()
	},
	"full":      func(f *fakeStore, _ *Limiter) { f.answerAll("-OOM") },
	"migrating": func(f *fakeStore, _ *Limiter) { f.answerAll("-TRYAGAIN") },
	"stopped": func(f *fakeStore, l *Limiter) {
		f.stop(fakeAddr)
		callFor(l, 200*time.Millisecond, ample)
	},
	"demoted after a pause": func(f *fakeStore, _ *Limiter) {
		f.answerAll("-READONLY")
		f.set(func() { f.latency = 100 * time.Millisecond })
	},
}

// recover ends every outage, and waits until the outbox has had its turn.
func (f *fakeStore) recover() {
	f.set(func() { f.down, f.intercept, f.latency = false, nil, 0 })
	f.resume()
	time.Sleep(2 * time.Second)
}

func TestCostsOutlastAnOutage(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		lim.Count, lim.Period = 1000, 1000*time.Hour
		for name, begin := range outages {
			lim.Key, lim.OnFailure = name, (lim.OnFailure+1)%(FailClosed+1)
			l, r := f.limiter(t, Config{MaxLocalBytes: minLocalBytes})
			low, high := l.Allow(t.Context(), costing(lim, 100)), l.Allow(t.Context(), costing(lim, 100))
			begin(f, l)
			l.Settle(t.Context(), low, lim.Name, 130)
			l.Settle(t.Context(), high, lim.Name, 70)
			l.Debit(t.Context(), costing(lim, 300))
			time.Sleep(time.Second)
			l.Debit(t.Context(), costing(lim, 205))
			l.Credit(t.Context(), costing(lim, 5))
			time.Sleep(time.Second)
			f.recover()
			if got := f.used(lim); got != 700 || r.tokensDropped.Load() != 0 {
				t.Errorf("%s: the store has %d tokens, want 700; %d are dropped", lim.Key, got, r.tokensDropped.Load())
			}
			l.Close()
		}
	})
}

func TestCostsReachASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.set(func() { f.latency = 200 * time.Millisecond })
		callFor(l, time.Second, ample)
		l.Debit(t.Context(), costing(daily, 30))
		callFor(l, time.Second, ample)
		if r.wantHealth(t, "a:1 false"); f.used(daily) != 30 {
			t.Errorf("the store has %d tokens, want 30", f.used(daily))
		}
	})
}

func TestCallDecidedInAnOutageIsSettledInFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		for _, mode := range []FailureMode{FailLocal, FailOpen} {
			lim := with(costing(daily, 20), func(l *Limit) { l.Key, l.OnFailure = mode.String(), mode })
			f.answerAll("-OOM")
			d := l.Allow(t.Context(), lim)
			settle(t, l, d, lim.Name, 50)
			settle(t, l, d, lim.Name, 40)
			f.recover()
			settle(t, l, d, lim.Name, 35)
			time.Sleep(time.Second)
			if got := f.used(lim); got != 35 {
				t.Errorf("%v: the store has %d tokens, want 35", mode, got)
			}
		}
	})
}

func TestChargeWithALostReplyIsCountedAndNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.set(func() { f.intercept = func(string, []string) string { f.cutConnections(); return "" } })
		l.Debit(t.Context(), costing(daily, 30))
		f.recover()
		if f.used(daily) != 30 || r.tokensDropped.Load() != 30 || r.logged("dropping a charge") != 1 {
			t.Errorf("%d tokens are charged and %d dropped, and the log is:\n%s", f.used(daily), r.tokensDropped.Load(), &r.log)
		}
	})
}

// A proxy in front of a store that is down accepts connections, and closes them.
func TestChargesOutlastAProxyThatCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := newFakeStore(), &recorder{}
		var closing atomic.Bool
		l, err := newLimiter(Config{URL: "redis://" + fakeAddr, Logger: slog.New(slog.DiscardHandler), Observer: r},
			func(addr string) (net.Conn, error) {
				if !closing.Load() {
					return f.dial(addr)
				}
				client, server := net.Pipe()
				go func() { server.Read(make([]byte, 1024)); server.Close() }()
				return client, nil
			})
		if err != nil {
			t.Fatal(err)
		}
		closing.Store(true)
		f.set(f.cutConnections)
		for range 10 {
			time.Sleep(100 * time.Millisecond)
			l.Debit(t.Context(), costing(daily, 5))
		}
		closing.Store(false)
		f.recover()
		l.Close()
		if time.Sleep(time.Minute); f.used(daily) != 50 || r.tokensDropped.Load() != 0 {
			t.Errorf("%d tokens are charged and %d dropped", f.used(daily), r.tokensDropped.Load())
		}
	})
}

func TestKeptChargeEndsWithItsWindow(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		lim.Period = 10 * time.Second
		l, r := f.limiter(t, Config{})
		f.answerAll("-OOM")
		l.Debit(t.Context(), costing(lim, 20))
		time.Sleep(lim.Period)
		f.recover()
		if got := f.used(lim); got != 0 || r.tokensDropped.Load() == 0 {
			t.Errorf("%d tokens are charged and %d dropped", got, r.tokensDropped.Load())
		}
	})
}

func TestKeptChargeOfABucketDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		lim := Limit{Name: "api", Count: 6, Period: time.Minute}
		f.answerAll("-OOM")
		for range 5 {
			l.Debit(t.Context(), costing(lim, 3))
			time.Sleep(20 * time.Second)
		}
		f.recover()
		if got := f.used(lim); got != 5 {
			t.Errorf("the store has %d tokens, want 15 less the 10 that have drained", got)
		}
	})
}

func TestBacklogIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		l, r := f.limiter(t, Config{MaxLocalBytes: minLocalBytes})
		f.answerAll(storeFails)
		callFor(l, time.Second, f.limitAt("a:1", ample))
		const keys = 3000
		of := func(i int) Limit { return with(daily, func(l *Limit) { l.Key = fmt.Sprint(i) }) }
		for i := range keys {
			l.Debit(t.Context(), of(i))
		}
		f.recover()
		var charged int64
		for i := range keys {
			charged += f.used(of(i))
		}
		if dropped := r.tokensDropped.Load(); dropped == 0 || charged < keys/2 || charged+dropped != keys {
			t.Errorf("%d keys are charged and %d dropped, of %d", charged, dropped, keys)
		}
	})
}

func TestCloseSendsOrCountsTheBacklog(t *testing.T) {
	for reply, want := range map[string]int64{"": 30, "-OOM": 0} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, r := f.limiter(t, Config{})
			f.answerAll("-OOM")
			l.Debit(t.Context(), costing(daily, 30))
			f.answerAll(reply)
			l.Close()
			if f.used(daily) != want || r.tokensDropped.Load() != 30-want {
				t.Errorf("%q: %d tokens are charged and %d dropped", reply, f.used(daily), r.tokensDropped.Load())
			}
		})
	}
}

func TestResetForgetsKeptCharges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll("-OOM")
		l.Debit(t.Context(), costing(daily, 30))
		f.answerAll("")
		l.Reset(t.Context(), daily)
		if f.recover(); f.used(daily) != 0 {
			t.Errorf("%d tokens are charged after a Reset", f.used(daily))
		}
	})
}

func TestDebtSaturates(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		for _, algorithm := range []Algorithm{GCRA, Window, Sliding, Log} {
			lim := Limit{Name: "api", Count: 10, Period: time.Second, Algorithm: algorithm, OnFailure: FailOpen}
			d := l.Allow(t.Context(), lim)
			for i := range 6 {
				if d := l.Debit(t.Context(), costing(lim, math.MaxInt64)); !d.OverLimit() || d.Err != nil {
					t.Errorf("%v, debit %d: %s, %v", algorithm, i, summary(d), d.Err)
				}
			}
			settle(t, l, d, lim.Name, math.MaxInt64)
			if d := l.Allow(t.Context(), costing(lim, 0)); !d.OverLimit() || d.Err != nil {
				t.Errorf("%v: %s, %v", algorithm, summary(d), d.Err)
			}
		}
	})
}
