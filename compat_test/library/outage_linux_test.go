package library_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

const (
	// outageTimeout is for tests that must wait for it, and is still far above any round trip.
	outageTimeout = 3 * time.Second
	outageShare   = 0.25
)

// A storeOutage is a way in which a store fails and recovers.
type storeOutage struct {
	store      harness.Store
	url        string // if it is not the store's own
	begin, end func() // without begin, the store has failed before New
	cause      string // a part of the error
	silent     bool   // only a timeout shows the failure
}

var storeOutages = map[string]func(t *testing.T) storeOutage{
	"killed": func(t *testing.T) storeOutage {
		s := harness.StartSingleStore(t)
		return storeOutage{store: s, begin: s[0].Kill, end: func() { s[0].Start(t) }}
	},
	"down at New": func(t *testing.T) storeOutage {
		s := harness.StartSingleStore(t)
		s[0].Kill()
		return storeOutage{store: s, end: func() { s[0].Start(t) }, cause: "refused"}
	},
	"stopped": func(t *testing.T) storeOutage {
		s := harness.StartSingleStore(t)
		return storeOutage{store: s, silent: true, begin: func() { s[0].Suspend(t) }, end: func() { s[0].Resume(t) }}
	},
	"stopped at New": func(t *testing.T) storeOutage {
		s := harness.StartSingleStore(t)
		s[0].Suspend(t)
		return storeOutage{store: s, silent: true, end: func() { s[0].Resume(t) }}
	},
	"LOADING": loadingOutage,
	"READONLY": func(t *testing.T) storeOutage {
		return outageByCommands(t, harness.StartSingleStore(t), "READONLY",
			[]any{"REPLICAOF", "127.0.0.1", testenv.FreePort(t)}, []any{"REPLICAOF", "NO", "ONE"})
	},
	"NOREPLICAS": func(t *testing.T) storeOutage {
		return outageByCommands(t, harness.StartSingleStore(t), "NOREPLICAS",
			[]any{"CONFIG", "SET", "min-replicas-to-write", 1}, []any{"CONFIG", "SET", "min-replicas-to-write", 0})
	},
	"CLUSTERDOWN": func(t *testing.T) storeOutage {
		n := harness.StartClusterNode(t, testenv.FreePort(t))
		n.Await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", 0, slot.Count-1)
		n.Await(t, "0", "EXISTS", "any")
		unused := slot.Of([]byte("no identity is in this slot"))
		return outageByCommands(t, harness.Store{n}, "CLUSTERDOWN",
			[]any{"CLUSTER", "DELSLOTS", unused}, []any{"CLUSTER", "ADDSLOTS", unused})
	},
	"changed password": func(t *testing.T) storeOutage {
		s := harness.StartSingleStore(t, harness.PasswordArguments()...)
		s[0].Do(t, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
		return storeOutage{
			store: s, url: harness.StoreURL("redis", "app", "old", s[0].Address), cause: "WRONGPASS",
			begin: func() {
				s[0].Do(t, "ACL", "SETUSER", "app", "resetpass", ">new")
				s[0].Do(t, "CLIENT", "KILL", "USER", "app")
			},
			end: func() { s[0].Do(t, "ACL", "SETUSER", "app", ">old") },
		}
	},
}

// outageByCommands is an outage that one command begins and another ends.
func outageByCommands(t *testing.T, s harness.Store, cause string, begin, end []any) storeOutage {
	return storeOutage{
		store: s,
		cause: cause,
		begin: func() {
			s[0].Do(t, begin...)
			harness.WaitFor(t, "the server answers "+cause, func() bool {
				err := s[0].Client.Do(t.Context(), "CL.THROTTLE", harness.NewIdentity(), 1, 1, 1).Err()
				return strings.HasPrefix(fmt.Sprint(err), cause)
			})
		},
		end: func() { s[0].Do(t, end...) },
	}
}

// loadingOutage gives the server a named pipe as its snapshot, so that loading never ends. Such a
// server never logs that it is ready, which the harness would wait for.
func loadingOutage(t *testing.T) storeOutage {
	dir, s := t.TempDir(), harness.StartSingleStore(t)
	if err := syscall.Mkfifo(filepath.Join(dir, "dump.rdb"), 0o600); err != nil {
		t.Fatal(err)
	}
	s[0].Kill()
	loading := testenv.Command(harness.Binary(t, false), "--bind", "127.0.0.1", "--port", fmt.Sprint(s[0].Port), "--dir", dir)
	if err := loading.Start(); err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceFunc(func() {
		_ = loading.Process.Kill() // fails only if it has ended
		_ = loading.Wait()         // the error says that it was killed
	})
	t.Cleanup(kill)
	s[0].Await(t, "loading:1", "INFO", "persistence")
	return storeOutage{store: s, cause: "LOADING", end: func() { kill(); s[0].Start(t) }}
}

// TestLimiterOutages: whichever way the store fails, each limit's failure mode applies, the Limiter
// returns to the store by itself, and it reports both changes once.
func TestLimiterOutages(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, prepare := range storeOutages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			outage := prepare(t)
			config := limiter.Config{URL: outage.url, LocalShare: outageShare}
			if config.URL == "" {
				config.URL = outage.store.URL()
			}
			if outage.silent {
				config.Timeout, config.ConnectTimeout = outageTimeout, outageTimeout
			}
			l := harness.OpenLimiter(t, config)
			if outage.begin != nil {
				l.MustAllow(t, harness.LongLimit(limiter.GCRA, "before", harness.NewIdentity(), 1))
				outage.begin()
			}
			id := harness.NewIdentity()
			calls := awaitDegraded(t, l, id, outage.cause)
			wantFailureModes(t, l, harness.NewIdentity())
			// Several probes fail meanwhile. None may be logged, or let a call pass.
			for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				mustFailClosed(t, l, harness.NewIdentity())
			}
			outage.end()
			l.AwaitStore(t)
			wantOneOutage(t, l, outage.store[0].Address)
			// Only a silent server can have carried out the calls that failed, and each only once.
			if charged := outage.store.Charged(t, closedLimit(id))[0]; charged > calls || charged > 0 && !outage.silent {
				t.Errorf("%d failed calls are charged %d tokens", calls, charged)
			}
		})
	}
}

// TestLimiterStoppedMaster: one silent master of a cluster does not degrade the keys of the others.
func TestLimiterStoppedMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := harness.StartClusterStore(t, "--cluster-node-timeout", "600000")
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL(), Timeout: outageTimeout, LocalShare: outageShare})
	l.AwaitStore(t)
	s[0].Suspend(t)
	traffic := startTraffic(t, l, func() string { return harness.IdentityOn(1 + int(harness.IdentityCount.Load()%2)) })
	awaitDegraded(t, l, harness.IdentityOn(0), "")
	wantFailureModes(t, l, harness.IdentityOn(0))

	healthy := harness.LongLimit(limiter.Window, "healthy", harness.IdentityOn(1), 10)
	away := harness.LongLimit(limiter.Window, "away", harness.IdentityOn(0), 10)
	if d := l.Allow(t.Context(), healthy, away); d.Allowed || d.OverLimit() {
		t.Errorf("a call with a limit that fails closed has %s", harness.VerdictOf(d))
	}
	away.OnFailure = limiter.FailOpen
	if d := l.Allow(t.Context(), healthy, away); !d.Allowed || d.Limits[0].Source != limiter.SourceStore {
		t.Errorf("a call with a limit that fails open has %s", harness.VerdictOf(d))
	}
	traffic.flows(t)
	traffic.wantAllChargedOnce(t, s[1:])
	s[1:].WantCharged(t, healthy, 1)

	s[0].Resume(t)
	l.AwaitStore(t)
	wantOneOutage(t, l, s[0].Address)
}

func closedLimit(id string) limiter.Limit { return harness.LongLimit(limiter.GCRA, "closed", id, 1000) }

func mustFailClosed(t testing.TB, l *harness.WatchedLimiter, id string) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), closedLimit(id))
	if d.Allowed || d.OverLimit() || d.Source != limiter.SourceFailClosed || d.Err == nil {
		t.Fatalf("want a call that fails closed, got %s", harness.VerdictOf(d))
	}
	return d
}

// awaitDegraded calls until the Limiter reports a failed master. All errors must name the cause.
func awaitDegraded(t testing.TB, l *harness.WatchedLimiter, id, cause string) (calls int64) {
	t.Helper()
	harness.WaitFor(t, "the Limiter reports the failure", func() bool {
		calls++
		if d := mustFailClosed(t, l, id); !strings.Contains(d.Err.Error(), cause) {
			t.Fatalf("the error %q does not say %s", d.Err, cause)
		}
		return len(l.HealthReports()) > 0 && l.Logged() != ""
	})
	if !strings.Contains(l.Logged(), cause) {
		t.Errorf("the log does not say %s", cause)
	}
	return calls
}

// wantFailureModes checks what each mode admits for an identity whose master has failed.
func wantFailureModes(t *testing.T, l *harness.WatchedLimiter, id string) {
	t.Helper()
	const count, calls = 40, 100
	for _, want := range []struct {
		mode    limiter.FailureMode
		source  limiter.Source
		allowed int
	}{
		{limiter.FailClosed, limiter.SourceFailClosed, 0},
		{limiter.FailOpen, limiter.SourceFailOpen, calls},
		{limiter.FailLocal, limiter.SourceLocal, count * outageShare},
	} {
		for algorithm, name := range harness.AlgorithmNames {
			lim, allowed := harness.LongLimit(algorithm, want.source.String(), id, count), 0
			lim.OnFailure = want.mode
			for range calls {
				d := l.Allow(t.Context(), lim)
				if d.Source != want.source || d.Err == nil {
					t.Fatalf("%s, %v: %s", name, want.source, harness.VerdictOf(d))
				}
				if d.Allowed {
					allowed++
				}
			}
			if allowed != want.allowed {
				t.Errorf("%s, %v: %d calls are allowed, want %d", name, want.source, allowed, want.allowed)
			}
		}
	}
}

// wantOneOutage checks that the Limiter has reported one failure of a master, and its recovery.
func wantOneOutage(t testing.TB, l *harness.WatchedLimiter, addr string) {
	t.Helper()
	var records []string
	harness.WaitFor(t, "the Limiter reports the recovery", func() bool {
		records = slices.DeleteFunc(slices.Collect(strings.Lines(l.Logged())), func(line string) bool {
			return strings.Contains(line, `store="some calls"`)
		})
		return len(l.HealthReports()) >= 2 && strings.Contains(strings.Join(records, ""), "level=INFO")
	})
	if len(records) != 2 || !strings.Contains(records[0], "level=WARN") || !strings.Contains(records[0], addr) {
		t.Errorf("want a warning that names %s, and then one record at level Info", addr)
	}
	reports := l.HealthReports()
	if len(reports) != 2 || reports[0].Addr != addr || reports[0].Err == nil || reports[1] != (harness.HealthReport{Addr: addr, Err: nil}) {
		t.Errorf("the Observer is told %v, want a failure of %s and its end", reports, addr)
	}
}
