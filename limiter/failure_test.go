package limiter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

func failing(lim Limit, mode FailureMode) Limit {
	return with(lim, func(l *Limit) { l.OnFailure = mode })
}

// callFor calls every millisecond or, if a call takes longer, as soon as it returns.
func callFor(l *Limiter, duration time.Duration, lim Limit) (last Decision, took time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(time.Millisecond) {
		start := time.Now()
		last = l.Allow(context.Background(), lim)
		took = time.Since(start)
	}
	return last, took
}

var ample = Limit{Name: "ample", Count: 1e6, Period: 1e5 * time.Hour}

func TestFailureModes(t *testing.T) {
	faults := map[string]func(*fakeStore){
		"stopped": func(f *fakeStore) { f.stop(fakeAddr) },
		"gone":    func(f *fakeStore) { f.set(func() { f.down = true; f.cutConnections() }) },
	}
	for _, code := range strings.Fields("LOADING READONLY CLUSTERDOWN NOREPLICAS NOAUTH MISCONF BUSY MASTERDOWN") {
		faults[code] = func(f *fakeStore) { f.answerAll("-" + code + " text") }
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				l, r := f.limiter(t, Config{LocalShare: 0.25})
				fault(f)
				wantDecision(t, l.Allow(t.Context(), failing(hourly, FailClosed)), "failed by fail_closed, error")
				wantDecision(t, l.Allow(t.Context(), failing(hourly, FailOpen)), "allowed by fail_open, error")
				wantDecision(t, l.Allow(t.Context(), daily), "allowed by local, 24 left, error")
				if name != "stopped" { // whose three failures span enough time
					r.wantHealth(t)
				}

				if _, took := callFor(l, 10*time.Second, ample); took != 0 {
					t.Errorf("a call takes %v with the breaker open", took)
				}
				got := []int64{
					admitted(l, 200, daily, failing(hourly, FailClosed)),
					admitted(l, 200, failing(hourly, FailOpen)),
					admitted(l, 200, daily, failing(hourly, FailOpen)),
				}
				if want := []int64{0, 200, 24}; !slices.Equal(got, want) {
					t.Errorf("admitted %d, want %d", got, want)
				}
				r.wantHealth(t, "a:1 false")

				f.resume()
				f.set(func() { f.down, f.intercept = false, nil })
				if d, _ := callFor(l, 300*time.Millisecond, ample); d.Source != SourceStore {
					t.Errorf("after the fault: %s, %v", summary(d), d.Err)
				}
				r.wantHealth(t, "a:1 false", "a:1 true")
			})
		})
	}
}

func TestLocalShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{LocalShare: 0.1})
		f.answerAll("-OOM")
		// A tenth of 5 an hour is one at once, and then one in two hours.
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 0 left, error")
		wantDecision(t, l.Allow(t.Context(), hourly), "over by local, 0 left, retry in 2h0m0s, error")
		// A call that costs more than the share passes once.
		if got := admitted(l, 5, with(daily, func(l *Limit) { l.Cost = 60 })); got != 1 {
			t.Errorf("admitted %d, want 1", got)
		}
		wantDecision(t, l.Allow(t.Context(), with(daily, func(l *Limit) { l.Key, l.Cost = "bob", 101 })),
			"over by local, 10 left, error")
	})
}

func TestTimeoutKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		dials := f.dials
		f.stop(fakeAddr)
		start := time.Now()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				if d := l.Allow(t.Context(), ample); d.Source != SourceLocal || errors.Is(d.Err, context.DeadlineExceeded) {
					t.Errorf("got %s, %v", summary(d), d.Err)
				}
			})
		}
		calls.Wait()
		if took := time.Since(start); took != defaultTimeout {
			t.Errorf("the calls took %v", took)
		}
		f.resume()
		synctest.Wait()
		if d := l.Allow(t.Context(), hourly); d.Source != SourceStore || f.dials != dials || f.used(ample) > 100 {
			t.Errorf("got %s, with %d new connections and %d charged", summary(d), f.dials-dials, f.used(ample))
		}
		r.wantHealth(t) // one short pause does not open the breaker
	})
}

func TestCallsThatTimedOutUnsentAreNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{Timeout: 5 * time.Millisecond})
		short := Limit{Name: "short", Count: 1e6, Period: time.Hour, Algorithm: Window}
		f.stop(fakeAddr)
		callFor(l, 2*time.Second, short)
		f.resume()
		synctest.Wait()
		if used := f.used(short); used != 16 { // as many batches as can be in flight
			t.Errorf("%d calls were charged, want 16", used)
		}
	})
}

func TestPendingCommandsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{MaxPending: 10, Timeout: time.Second})
		f.stop(fakeAddr)
		var calls sync.WaitGroup
		for range 10 {
			calls.Go(func() {
				if d := l.Allow(t.Context(), ample); d.Source != SourceStore {
					t.Errorf("a call within the bound got %s", summary(d))
				}
			})
		}
		synctest.Wait()
		start := time.Now()
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
		if took := time.Since(start); took != 0 {
			t.Errorf("the call past the bound took %v", took)
		}
		f.resume()
		calls.Wait()
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left")
	})
}

func TestCallDoesNotWaitForTheBatchBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		f.latency = 4500 * time.Microsecond
		l, _ := f.limiter(t, Config{})
		var calls sync.WaitGroup
		for range 500 {
			calls.Go(func() {
				if d := l.Allow(t.Context(), ample); d.Source != SourceStore {
					t.Errorf("got %s, %v", summary(d), d.Err)
				}
			})
			time.Sleep(100 * time.Microsecond)
		}
		calls.Wait()
	})
}

func TestCancelledContextIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.set(func() { f.latency = 2 * time.Millisecond })
		for range 500 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			d := l.Allow(ctx, failing(ample, FailOpen))
			if cancel(); summary(d) != "failed by none, error" || d.Err != context.DeadlineExceeded {
				t.Fatalf("got %s, %v", summary(d), d.Err)
			}
		}
		r.wantHealth(t)
	})
}

func TestCheckIsRepeatedOnlyOnce(t *testing.T) {
	for _, masters := range [][]string{nil, {"a:1", "b:1"}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore(masters...)
			l, _ := f.limiter(t, Config{})
			f.set(func() { f.intercept = func(string, []string) string { f.cutConnections(); return "" } })
			wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
			f.answerAll("")
			time.Sleep(5 * time.Second)
			wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 2 left")
		})
	}
}

// A new master takes longer than the timeout to answer a handshake. One that never does holds calls up
// for half a second, or for three quarters of their time.
func TestCallsWaitForTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		hangUp := func() {
			f.stop(fakeAddr)
			f.set(f.cutConnections)
		}
		hangUp()
		time.AfterFunc(200*time.Millisecond, f.resume)
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left")
		r.wantHealth(t)

		hangUp()
		start := time.Now()
		for _, c := range []struct{ timeoutMs, endsMs int64 }{{104, 78}, {0, 500}, {0, 600}} {
			d := l.Allow(sharedWait{TimeoutMs: c.timeoutMs}.context(t), failing(hourly, FailOpen))
			if took := time.Since(start); d.Source != SourceFailOpen || took.Round(time.Millisecond) != inMs(c.endsMs) {
				t.Errorf("%+v is %s after %v", c, summary(d), took)
			}
		}
	})
}

func TestStoreThatIsDownAtFirst(t *testing.T) {
	for name, fault := range map[string]func(*fakeStore){
		"refusing": func(f *fakeStore) { f.down = true },
		"stopped":  func(f *fakeStore) { f.stop(fakeAddr) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				fault(f)
				start := time.Now()
				l, r := f.limiter(t, Config{})
				wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
				if took := time.Since(start); took > time.Second {
					t.Errorf("New and a call took %v", took)
				}
				time.Sleep(time.Minute)
				r.wantHealth(t, "a:1 false")
				f.resume()
				f.set(func() { f.down = false })
				time.Sleep(300 * time.Millisecond)
				r.wantHealth(t, "a:1 false", "a:1 true")
				wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left")
			})
		})
	}
}

func TestCloseWhileTheStoreIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		admitted(l, 100, leased)
		f.stop(fakeAddr)
		callFor(l, time.Second, ample)
		start := time.Now()
		l.Close()
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("Close took %v", took)
		}
		// The Observer's gauge goes back to 0, but the log does not claim a recovery.
		synctest.Wait() // Close may have left the disconnecting to the background
		if !slices.Equal(r.health, []string{"a:1 false", "a:1 true"}) || r.logged("leaving") != 0 {
			t.Errorf("health reports %q, and the log is:\n%s", r.health, &r.log)
		}
	})
}

// After a failover, a DNS name or a Kubernetes Service leads new connections to the new master.
func TestConnectionToADemotedMasterIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.set(func() {
			dials := f.dials
			f.intercept = func(string, []string) string {
				if f.dials == dials {
					return "-READONLY You can't write against a read only replica."
				}
				return ""
			}
		})
		if d, _ := callFor(l, 1500*time.Millisecond, ample); d.Source != SourceStore {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
		r.wantHealth(t, "a:1 false", "a:1 true")
	})
}

func TestSlowConnectDoesNotDegradeFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		f.latency = 100 * time.Millisecond
		l, _ := f.limiter(t, Config{})
		f.set(func() { f.latency = 0 })
		for _, master := range f.masters {
			wantDecision(t, l.Allow(t.Context(), f.limitAt(master, hourly)), "allowed by store, 4 left")
		}
	})
}

func TestOddRepliesApplyTheFailureMode(t *testing.T) {
	for _, reply := range []string{"+OK", "_", ":1", "*1\r\n+x", "*0", "-", "-ERR odd", "-WRONGTYPE x", "-MOVED", "-MOVED 1 x", "-MOVED 1 a:1", "-TRYAGAIN x"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{})
			f.answerAll(reply)
			wantDecision(t, l.Allow(t.Context(), failing(hourly, FailClosed)), "failed by fail_closed, error")
			wantDecision(t, l.Allow(t.Context(), hourly, daily), "allowed by local, 4 left, error")
		})
	}
}

func TestRejectedCommandLeavesTheBreakerClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.answerAll("-WRONGTYPE Operation against a key holding the wrong kind of value")
		callFor(l, 2*time.Second, ample)
		if r.wantHealth(t, "some calls false"); r.logged("rejects a command") != 1 {
			t.Errorf("the log is:\n%s", &r.log)
		}
	})
}

func TestRedisCell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		f.intercept = func(_ string, args []string) string {
			if args[0] != "CL.THROTTLE" && args[0] != "DEL" {
				return "-ERR unknown command '" + args[0] + "'"
			}
			return ""
		}
		l, r := f.limiter(t, Config{})
		lim := Limit{Name: "api", Key: "alice", Count: 2, Period: 500 * time.Millisecond}
		wantDecision(t, l.Allow(t.Context(), lim), "allowed by store, 1 left")
		f.received()
		d := l.Allow(t.Context(), lim)
		wantDecision(t, l.Allow(t.Context(), lim), "over by store, 0 left, retry in 1s")
		if got := f.received(); len(got) != 2 || got[0] != "CL.THROTTLE rl:{alice}:api:2/500ms 1 2000 500 1" || r.logged("\n") != 0 {
			t.Errorf("the store received %q, and the log is %q", got, &r.log)
		}
		for _, err := range []error{
			l.Allow(t.Context(), daily).Err,
			l.Allow(t.Context(), hourly, daily).Err,
			l.Allow(t.Context(), with(ample, func(l *Limit) { l.Lease = true })).Err,
			l.Settle(t.Context(), d, "api", 0),
		} {
			if !errors.Is(err, ErrUnsupported) {
				t.Errorf("got %v, want ErrUnsupported", err)
			}
		}
		if r.wantHealth(t, "a:1 false"); r.logged("rejects a command") != 1 {
			t.Errorf("the log is:\n%s", &r.log)
		}

		f.answerAll("") // cellserver has taken its place
		wantDecision(t, l.Allow(t.Context(), daily), "allowed by store, 99 left")
		time.Sleep(basicInterval)
		admitted(l, 2, lim)
		wantDecision(t, l.Allow(t.Context(), lim), "over by store, 0 left, retry in 250ms")
	})
}

func TestEachMasterHasItsOwnBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		l, r := f.limiter(t, Config{})
		atA, atB := f.limitAt("a:1", daily), f.limitAt("b:1", hourly)
		f.stop("a:1")
		callFor(l, time.Second, f.limitAt("a:1", ample))
		r.wantHealth(t, "a:1 false")
		wantDecision(t, l.Allow(t.Context(), atB), "allowed by store, 4 left")
		wantDecision(t, l.Allow(t.Context(), atA, atB), "allowed by local, 3 left, error")
		wantDecision(t, l.Allow(t.Context(), failing(atA, FailClosed), atB), "failed by fail_closed, error")
		if got := admitted(l, 10, atA, atB); got != 3 {
			t.Errorf("admitted %d, want 3", got)
		}
		wantDecision(t, l.Allow(t.Context(), atA), "allowed by local, 95 left, error")

		// A replica takes over. Nothing redirects the calls, so the Limiter has to ask.
		f.set(func() { f.masters[0] = "c:1" })
		time.Sleep(time.Second)
		wantDecision(t, l.Allow(t.Context(), atA), "allowed by store, 94 left") // with the five calls of the outage
		time.Sleep(2 * time.Second)
		r.wantHealth(t, "a:1 false", "a:1 true")
	})
}

func TestRedirections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		l, r := f.limiter(t, Config{})
		lim := f.limitAt("a:1", hourly)
		number := slot.Of([]byte(lim.Key))
		call := func(want string, commands int) {
			t.Helper()
			wantDecision(t, l.Allow(t.Context(), lim), want)
			if got := f.received(); len(got) != commands {
				t.Errorf("the store received %q, want %d commands", got, commands)
			}
		}
		replies := []string{fmt.Sprintf("-ASK %d new:1", number), "-TRYAGAIN later", fmt.Sprintf("-ASK %d new:1", number), ""}
		f.set(func() {
			f.intercept = func(string, []string) (reply string) {
				if len(replies) > 0 {
					reply, replies = replies[0], replies[1:]
				}
				return reply
			}
		})
		call("allowed by store, 4 left", 4)
		call("allowed by store, 3 left", 1) // ASK moves no slot
		f.set(func() { f.moved[number] = "b:1" })
		call("allowed by store, 2 left", 2)
		call("allowed by store, 1 left", 1)
		r.wantHealth(t)
	})
}
