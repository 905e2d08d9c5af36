package limiter

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

var login = failing(hourly, FailClosed)

func TestFailClosedWaitsForASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		hasty, _ := f.limiter(t, Config{Timeout: 5 * time.Millisecond})
		f.set(func() { f.latency = 200 * time.Millisecond })
		if got := admitted(l, 8, login); got != 5 {
			t.Errorf("%d of 8 logins passed, want 5", got)
		}
		wantDecision(t, hasty.Allow(t.Context(), failing(daily, FailClosed)), "failed by fail_closed, error")
		r.wantHealth(t)

		// Other limits open the breaker. The logins go on, and do not close it.
		go callFor(l, 20*time.Second, ample)
		for range 20 {
			permit, d := l.Acquire(t.Context(), failing(ample, FailClosed), failing(exports, FailClosed))
			if permit.Release(); d.Source != SourceStore {
				t.Fatalf("got %s, %v", summary(d), d.Err)
			}
		}
		r.wantHealth(t, "a:1 false")
	})
}

func TestFailClosedStopsWaitingForASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.stop(fakeAddr)
		if _, took := callFor(l, time.Millisecond, login); took != defaultClosedTimeout {
			t.Errorf("the first call took %v", took)
		}
		callFor(l, time.Second, ample)
		go callFor(l, 20*time.Second, ample) // which takes the probes
		var slow int
		for range 1000 {
			if _, took := callFor(l, time.Millisecond, login); took > 0 {
				slow++
			}
			time.Sleep(9 * time.Millisecond)
		}
		if r.wantHealth(t, "a:1 false"); slow > 20 {
			t.Errorf("%d of 1000 calls waited", slow)
		}
	})
}

func TestPermitsPassTheBreaker(t *testing.T) {
	for name, fault := range map[string]func(*fakeStore){
		"slow": func(f *fakeStore) { f.latency = 200 * time.Millisecond },
		"failing": func(f *fakeStore) {
			f.intercept = func(_ string, args []string) string {
				return map[string]string{"CL.PTHROTTLE": "-MISCONF", "CL.PDEBIT": "-MISCONF", "CL.ACQUIRE": "-MISCONF"}[args[0]]
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				l, r := f.limiter(t, Config{})
				kept, released := wantPermit(t, l, "allowed by store, 1 left", exports), wantPermit(t, l, "allowed by store, 0 left", exports)
				f.set(func() { fault(f) })
				callFor(l, 2*exports.TTL, ample)
				released.Release()
				callFor(l, 500*time.Millisecond, ample)
				if f.wantHeld(t, 1); isLost(kept) || isLost(released) {
					t.Error("a permit is lost")
				}
				r.wantHealth(t, "a:1 false")
			})
		})
	}
}

func TestStoreThatRefusesACommandIsDegraded(t *testing.T) {
	for _, reply := range []string{
		"-ERR unknown command 'CL.MTHROTTLE'",
		"-NOPERM this user has no permissions to run the 'cl.mthrottle' command",
		"-Cell error: Store error: Couldn't parse as integer: SLIDING",
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			f.intercept = func(_ string, args []string) string { return map[string]string{"CL.MTHROTTLE": reply}[args[0]] }
			l, r := f.limiter(t, Config{})
			for range 100 {
				l.Allow(t.Context(), hourly, daily)
				if d := l.Allow(t.Context(), ample); d.Source != SourceStore {
					t.Fatalf("%s: another command gets %s", reply, summary(d))
				}
				time.Sleep(time.Second)
			}
			r.wantHealth(t, "a:1 false")
			time.Sleep(time.Minute) // in which no limit needs the command
			r.wantHealth(t, "a:1 false", "a:1 true")
		})
	}
}

func TestStalledLogDelaysNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		defer reader.Close()
		f := newFakeStore()
		l, err := newLimiter(Config{URL: "redis://" + fakeAddr, Logger: slog.New(slog.NewTextHandler(writer, nil))}, f.dial)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		l.Allow(t.Context(), Limit{})
		for range maxQueuedRecords {
			for _, step := range []struct {
				reply string
				want  Source
			}{{storeFails, SourceLocal}, {"", SourceStore}} {
				f.answerAll(step.reply)
				for range 4 {
					time.Sleep(100 * time.Millisecond)
					l.Allow(t.Context(), ample)
				}
				if d := l.Allow(t.Context(), ample); d.Source != step.want {
					t.Fatalf("got %s", summary(d))
				}
			}
		}
	})
}
