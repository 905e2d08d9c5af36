package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

const (
	// outageTimeout is for tests that must wait for it, and is still far above any round trip.
	outageTimeout = 3 * time.Second
	outageShare   = 0.25
)

// A storeOutage is a way in which a store fails and recovers.
type storeOutage struct {
	store      limiterStore
	url        string // if it is not the store's own
	begin, end func() // without begin, the store has failed before New
	cause      string // a part of the error
	silent     bool   // only a timeout shows the failure
}

var storeOutages = map[string]func(t *testing.T) storeOutage{
	"killed": func(t *testing.T) storeOutage {
		s := startSingleStore(t)
		return storeOutage{store: s, begin: s[0].kill, end: func() { s[0].start(t) }}
	},
	"down at New": func(t *testing.T) storeOutage {
		s := startSingleStore(t)
		s[0].kill()
		return storeOutage{store: s, end: func() { s[0].start(t) }, cause: "refused"}
	},
	"stopped": func(t *testing.T) storeOutage {
		s := startSingleStore(t)
		return storeOutage{store: s, silent: true, begin: func() { s[0].suspend(t) }, end: func() { s[0].resume(t) }}
	},
	"stopped at New": func(t *testing.T) storeOutage {
		s := startSingleStore(t)
		s[0].suspend(t)
		return storeOutage{store: s, silent: true, end: func() { s[0].resume(t) }}
	},
	"LOADING": loadingOutage,
	"READONLY": func(t *testing.T) storeOutage {
		return outageByCommands(t, startSingleStore(t), "READONLY",
			[]any{"REPLICAOF", "127.0.0.1", testenv.FreePort(t)}, []any{"REPLICAOF", "NO", "ONE"})
	},
	"OOM": func(t *testing.T) storeOutage {
		return outageByCommands(t, startSingleStore(t, "--maxmemory", "0"), "OOM",
			[]any{"CONFIG", "SET", "maxmemory", 1}, []any{"CONFIG", "SET", "maxmemory", 0})
	},
	"NOREPLICAS": func(t *testing.T) storeOutage {
		return outageByCommands(t, startSingleStore(t), "NOREPLICAS",
			[]any{"CONFIG", "SET", "min-replicas-to-write", 1}, []any{"CONFIG", "SET", "min-replicas-to-write", 0})
	},
	"CLUSTERDOWN": func(t *testing.T) storeOutage {
		n := startClusterNode(t, testenv.FreePort(t))
		n.await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", 0, slot.Count-1)
		n.await(t, "0", "EXISTS", "any")
		unused := slot.Of([]byte("no identity is in this slot"))
		return outageByCommands(t, limiterStore{n}, "CLUSTERDOWN",
			[]any{"CLUSTER", "DELSLOTS", unused}, []any{"CLUSTER", "ADDSLOTS", unused})
	},
	"wrong password": func(t *testing.T) storeOutage {
		s := startSingleStore(t, passwordArguments()...)
		return storeOutage{
			store: s, url: storeURL("redis", "", wrongPassword, s[0].address), cause: "WRONGPASS",
			end: func() { s[0].do(t, "ACL", "SETUSER", "default", ">"+wrongPassword) },
		}
	},
	"no password": func(t *testing.T) storeOutage {
		s := startSingleStore(t, passwordArguments()...)
		return storeOutage{store: s, cause: "NOAUTH", end: func() { s[0].do(t, "ACL", "SETUSER", "default", "nopass") }}
	},
}

// outageByCommands is an outage that one command begins and another ends.
func outageByCommands(t *testing.T, s limiterStore, cause string, begin, end []any) storeOutage {
	return storeOutage{
		store: s,
		cause: cause,
		begin: func() {
			s[0].do(t, begin...)
			waitFor(t, "the server answers "+cause, func() bool {
				err := s[0].client.Do(t.Context(), "CL.THROTTLE", newIdentity(), 1, 1, 1).Err()
				return strings.HasPrefix(fmt.Sprint(err), cause)
			})
		},
		end: func() { s[0].do(t, end...) },
	}
}

// loadingOutage gives the server a named pipe as its snapshot, so that loading never ends. Such a
// server never logs that it is ready, which the harness would wait for.
func loadingOutage(t *testing.T) storeOutage {
	dir, s := t.TempDir(), startSingleStore(t)
	if err := syscall.Mkfifo(filepath.Join(dir, "dump.rdb"), 0o600); err != nil {
		t.Fatal(err)
	}
	s[0].kill()
	loading := testenv.Command(binary(t, false), "--bind", "127.0.0.1", "--port", fmt.Sprint(s[0].port), "--dir", dir)
	if err := loading.Start(); err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceFunc(func() {
		_ = loading.Process.Kill() // fails only if it has ended
		_ = loading.Wait()         // the error says that it was killed
	})
	t.Cleanup(kill)
	s[0].await(t, "loading:1", "INFO", "persistence")
	return storeOutage{store: s, cause: "LOADING", end: func() { kill(); s[0].start(t) }}
}

// suspend returns when the process has stopped, which is some time after the signal was sent.
func (n *storeNode) suspend(t testing.TB) {
	t.Helper()
	if err := n.command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "all threads have stopped", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.command.Process.Pid))
		for _, path := range threads {
			if stat, _ := os.ReadFile(path); !strings.Contains(string(stat), ") T ") {
				return false
			}
		}
		return len(threads) > 0
	})
}

func (n *storeNode) resume(t testing.TB) {
	t.Helper()
	if err := n.command.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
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
				config.URL = outage.store.url()
			}
			if outage.silent {
				config.Timeout, config.ConnectTimeout = outageTimeout, outageTimeout
			}
			l := openLimiter(t, config)
			if outage.begin != nil {
				l.mustAllow(t, longLimit(limiter.GCRA, "before", newIdentity(), 1))
				outage.begin()
			}
			id := newIdentity()
			calls := l.awaitDegraded(t, id, outage.cause)
			wantFailureModes(t, l, newIdentity())
			// Several probes fail meanwhile. None may be logged, or let a call pass.
			for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				l.mustFailClosed(t, newIdentity())
			}
			outage.end()
			l.awaitStore(t)
			l.wantOneOutage(t, outage.store[0].address)
			// Only a silent server can have carried out the calls that failed, and each only once.
			if charged := outage.store.charged(t, closedLimit(id))[0]; charged > calls || charged > 0 && !outage.silent {
				t.Errorf("%d failed calls are charged %d tokens", calls, charged)
			}
		})
	}
}

// TestLimiterStoppedMaster: one silent master of a cluster does not degrade the keys of the others.
func TestLimiterStoppedMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterStore(t, "--cluster-node-timeout", "600000")
	l := openLimiter(t, limiter.Config{URL: s.url(), Timeout: outageTimeout, LocalShare: outageShare})
	l.awaitStore(t)
	s[0].suspend(t)
	traffic := startTraffic(t, l, func() string { return identityOn(1 + int(identityCount.Load()%2)) })
	l.awaitDegraded(t, identityOn(0), "")
	wantFailureModes(t, l, identityOn(0))

	healthy := longLimit(limiter.Window, "healthy", identityOn(1), 10)
	away := longLimit(limiter.Window, "away", identityOn(0), 10)
	if d := l.Allow(t.Context(), healthy, away); d.Allowed || d.OverLimit() {
		t.Errorf("a call with a limit that fails closed has %s", verdictOf(d))
	}
	away.OnFailure = limiter.FailOpen
	if d := l.Allow(t.Context(), healthy, away); !d.Allowed || d.Limits[0].Source != limiter.SourceStore {
		t.Errorf("a call with a limit that fails open has %s", verdictOf(d))
	}
	traffic.flows(t)
	traffic.wantAllChargedOnce(t, s[1:])
	s[1:].wantCharged(t, healthy, 1)

	s[0].resume(t)
	l.awaitStore(t)
	l.wantOneOutage(t, s[0].address)
}

func closedLimit(id string) limiter.Limit { return longLimit(limiter.GCRA, "closed", id, 1000) }

func (l *watchedLimiter) mustFailClosed(t testing.TB, id string) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), closedLimit(id))
	if d.Allowed || d.OverLimit() || d.Source != limiter.SourceFailClosed || d.Err == nil {
		t.Fatalf("want a call that fails closed, got %s", verdictOf(d))
	}
	return d
}

// awaitDegraded calls until the Limiter reports a failed master. All errors must name the cause.
func (l *watchedLimiter) awaitDegraded(t testing.TB, id, cause string) (calls int64) {
	t.Helper()
	waitFor(t, "the Limiter reports the failure", func() bool {
		calls++
		if d := l.mustFailClosed(t, id); !strings.Contains(d.Err.Error(), cause) {
			t.Fatalf("the error %q does not say %s", d.Err, cause)
		}
		return len(l.healthReports()) > 0 && l.logged() != ""
	})
	if !strings.Contains(l.logged(), cause) {
		t.Errorf("the log does not say %s", cause)
	}
	return calls
}

// wantFailureModes checks what each mode admits for an identity whose master has failed.
func wantFailureModes(t *testing.T, l *watchedLimiter, id string) {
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
		for algorithm, name := range algorithmNames {
			lim, allowed := longLimit(algorithm, want.source.String(), id, count), 0
			lim.OnFailure = want.mode
			for range calls {
				d := l.Allow(t.Context(), lim)
				if d.Source != want.source || d.Err == nil {
					t.Fatalf("%s, %v: %s", name, want.source, verdictOf(d))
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
func (l *watchedLimiter) wantOneOutage(t testing.TB, addr string) {
	t.Helper()
	waitFor(t, "the Limiter reports the recovery", func() bool {
		return len(l.healthReports()) >= 2 && strings.Contains(l.logged(), "level=INFO")
	})
	records := strings.Split(strings.TrimSpace(l.logged()), "\n")
	if len(records) != 2 || !strings.Contains(records[0], "level=WARN") || !strings.Contains(records[0], addr) {
		t.Errorf("want a warning that names %s, and then one record at level Info", addr)
	}
	reports := l.healthReports()
	if len(reports) != 2 || reports[0].addr != addr || reports[0].err == nil || reports[1] != (healthReport{addr, nil}) {
		t.Errorf("the Observer is told %v, want a failure of %s and its end", reports, addr)
	}
}
