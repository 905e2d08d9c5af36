package limiter

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func forEachAlgorithm(t *testing.T, test func(t *testing.T, f *fakeStore, lim Limit)) {
	for _, algorithm := range []Algorithm{GCRA, Window, Sliding, Log} {
		t.Run(algorithm.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(17 * time.Minute) // into the window
				test(t, newFakeStore(), Limit{Name: "api", Key: "alice", Count: 20, Period: time.Hour, Algorithm: algorithm})
			})
		})
	}
}

func TestOutageGivesNoFreshAllowance(t *testing.T) {
	calls := map[string]func(l *Limiter, lim Limit){
		"Allow":   func(l *Limiter, lim Limit) { admitted(l, 12, lim) },
		"several": func(l *Limiter, lim Limit) { admitted(l, 12, lim, ample) },
		"Debit":   func(l *Limiter, lim Limit) { l.Debit(context.Background(), costing(lim, 12)) },
		"Settle": func(l *Limiter, lim Limit) {
			l.Settle(context.Background(), l.Allow(context.Background(), lim), lim.Name, 12)
		},
	}
	calls["Allow with Headroom"] = func(l *Limiter, lim Limit) {
		admitted(l, 12, with(lim, func(l *Limit) { l.Headroom = 0.25 }))
	}
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		for name, useTwelve := range calls {
			for share, want := range map[float64]int64{1: 8, 0.25: 2} {
				lim.Key = fmt.Sprint(name, share)
				l, _ := f.limiter(t, Config{LocalShare: share, MaxLocalBytes: minLocalBytes})
				f.answerAll("")
				useTwelve(l, lim)
				f.answerAll("-READONLY")
				if got := admitted(l, 50, lim); got != want {
					t.Errorf("%s with a share of %v: %d more calls passed, want %d", name, share, got, want)
				}
				l.Close()
			}
		}
	})
}

func TestPausedStoreAdmitsNothingMore(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		var instances [3]*Limiter
		for i := range instances {
			instances[i], _ = f.limiter(t, Config{DisableDenyCache: true})
		}
		var total int64
		for round := range 200 {
			if round == 20 {
				f.stop(fakeAddr)
			}
			for _, l := range instances {
				total += admitted(l, 1, lim)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if total != lim.Count {
			t.Errorf("%d calls passed, want %d", total, lim.Count)
		}
	})
}

func TestRefusedCallerWaitsThroughAnOutage(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		random := rand.New(rand.NewPCG(4, 1))
		for i := range testenv.Sizes(10, 60, 60) {
			lim.Key, lim.Count, lim.Period = fmt.Sprint(i), 3+random.Int64N(40), time.Duration(2+random.IntN(5))*time.Second
			lim.Cost = 1 + random.Int64N(3)
			limits := []Limit{lim, ample}[:1+random.IntN(2)]
			l, _ := f.limiter(t, Config{
				DisableDenyCache: true, MaxLocalBytes: minLocalBytes, LocalShare: []float64{1, 0.3}[random.IntN(2)],
			})
			f.answerAll("")
			d := l.Allow(t.Context(), limits...)
			for d.Allowed {
				time.Sleep(time.Duration(random.Int64N(int64(lim.Period) / lim.Count)))
				d = l.Allow(t.Context(), limits...)
			}
			f.answerAll("-READONLY")
			time.Sleep(d.RetryAfter - time.Millisecond)
			if again := l.Allow(t.Context(), limits...); again.Allowed {
				t.Errorf("%+v passed before its wait of %v", lim, d.RetryAfter)
			}
			time.Sleep(2 * lim.Period)
			if again := l.Allow(t.Context(), limits...); !again.Allowed {
				t.Errorf("%+v is still refused after two periods: %s", lim, summary(again))
			}
			l.Close()
		}
	})
}

func TestSteadyCallerPassesThroughAnOutage(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		lim.Count, lim.Period = 100, time.Second
		l, _ := f.limiter(t, Config{})
		for i := range 1000 {
			if i%130 == 0 {
				f.answerAll([]string{"", "-READONLY"}[i/130%2])
			}
			if d := l.Allow(t.Context(), lim, ample); !d.Allowed {
				t.Fatalf("call %d at 80%% of the limit: %s", i, summary(d))
			}
			time.Sleep(12500 * time.Microsecond)
		}
	})
}

func TestOverdraftOutlastsAnOutage(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		l, _ := f.limiter(t, Config{DisableDenyCache: true, LocalShare: 0.5})
		l.Debit(t.Context(), costing(lim, 25))
		f.answerAll("-READONLY")
		if d := l.Allow(t.Context(), costing(lim, 0)); !d.OverLimit() {
			t.Errorf("got %s", summary(d))
		}
	})
}

func TestQueueLeaseAndSplitOutlastAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{DisableDenyCache: true})
		split := with(daily, func(l *Limit) { l.Split = 4 })
		admitted(l, 60, split)
		admitted(l, 3000, leased)
		for range hourly.Count + 1 {
			l.Wait(t.Context(), hourly)
		}
		f.answerAll("-READONLY")
		if got := admitted(l, 100, split); got != 40 {
			t.Errorf("Split: %d more calls passed, want 40", got)
		}
		if got, left := admitted(l, 10_000, leased), leased.Count-3000; got > left || got < left-leased.Count/leaseDivisor {
			t.Errorf("Lease: %d more calls passed, want up to %d", got, left)
		}
		start := time.Now()
		if l.Wait(t.Context(), hourly); time.Since(start) != 12*time.Minute {
			t.Errorf("Wait took %v, want the 12 minutes of a token", time.Since(start))
		}
	})
}

func TestResetForgetsTheLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		admitted(l, 9, hourly)
		l.Reset(t.Context(), hourly)
		f.answerAll("-READONLY")
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
	})
}
