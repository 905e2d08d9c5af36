package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/cgroup"
	"github.com/cellserver/cellserver/internal/testenv"
)

// A fakeContainer is a process.Gauge whose figures a test sets. Its zero value knows no limit.
type fakeContainer struct{ limit, held atomic.Int64 }

func (f *fakeContainer) Limit() cgroup.MemoryLimit {
	bytes := f.limit.Load()
	return cgroup.MemoryLimit{Bytes: bytes, OfGroup: bytes > 0}
}

func (f *fakeContainer) SwapBytes() int64 { return 0 }
func (f *fakeContainer) HeldBytes() int64 { return f.held.Load() }

// newServerInContainer sets the runtime's memory limit, so its test must not run in parallel.
func newServerInContainer(t *testing.T, limit int64, configure func(*Config)) (*Server, *fakeContainer) {
	t.Helper()
	config := DefaultConfig()
	config.Bind, config.Port, config.Dir = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir()
	if configure != nil {
		configure(&config)
	}
	m, container := machineOf(t, ipOf(&config)), new(fakeContainer)
	container.limit.Store(limit)
	m.memory = container
	s, err := newOn(m, config)
	if err != nil {
		t.Fatal(err)
	}
	return s, container
}

func TestDefaultMaxMemoryFollowsTheLimit(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s, container := newServerInContainer(t, 4e9, nil)
		serveLoaded(t, s)
		resize := func(limit, maxmemory int64, policy string) *client {
			t.Helper()
			container.limit.Store(limit)
			time.Sleep(restingLimitEvery + time.Second)
			c := dial(t, s)
			c.expect("CONFIG GET maxmemory", fmt.Sprintf(`["maxmemory" "%d"]`, maxmemory))
			c.expect("CONFIG GET maxmemory-policy", fmt.Sprintf(`["maxmemory-policy" %q]`, policy))
			return c
		}
		const greedy = "return #string.rep('x', 30e6)"
		c := resize(48e6, 24e6, "volatile-ttl")
		if got := c.do("EVAL", greedy, "0"); !strings.Contains(got, "not enough memory") {
			t.Error("a script under the lower limit:", got)
		}
		if got := s.bounds.Load().Clients; got > 48e6/4 {
			t.Errorf("clients may take %d bytes", got)
		}
		c = resize(8e9, 6e9, "volatile-ttl")
		if got := c.do("EVAL", greedy, "0"); got != "30000000" {
			t.Error("a script under the higher limit:", got)
		}
		resize(0, 0, "noeviction")
		resize(4e9, 3e9, "volatile-ttl").expect("CONFIG SET maxmemory-policy allkeys-random", "OK")
		resize(8e9, 6e9, "allkeys-random").expect("CONFIG SET maxmemory 2000000000", "OK")
		resize(4e9, 2e9, "allkeys-random")
		resize(0, 2e9, "allkeys-random")
	})
}
