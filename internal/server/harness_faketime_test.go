package server

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/testutil/fakenet"
)

var fakeNetworks sync.Map // by test

// inFakeTime runs a test on a clock that moves only while all of its goroutines wait. So timeouts
// cost nothing, and none passes because the machine is slow. The test's servers and clients share a
// network in memory. It can have no subtests, and cannot reach another process.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// The clock starts in 2000, when a TAT had too few digits to be told from a counter.
		time.Sleep(time.Until(time.Date(2026, time.June, 10, 12, 0, 0, 0, time.UTC)))
		fakeNetworks.Store(t, fakenet.New())
		t.Cleanup(func() {
			time.Sleep(patience) // some goroutines of raft end only after their last timeout
			fakeNetworks.Delete(t)
		})
		test(t)
	})
}

// everyShardCount is everySetting in fake time, which has only one front end.
func everyShardCount(t *testing.T, test func(t *testing.T, configure func(*Config))) {
	for name, shards := range map[string]int{"shards=1": 1, "shards=4": 4} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) { test(t, func(c *Config) { c.Shards = shards }) })
		})
	}
}

// fakeNetworkOf returns nil unless the test runs in fake time.
func fakeNetworkOf(t testing.TB) *fakenet.Network {
	found, _ := fakeNetworks.Load(t)
	n, _ := found.(*fakenet.Network)
	return n
}

// startupBytes is what a server of a test uses without keys. The heap of the tests must not count against its maxmemory.
const startupBytes = 1 << 20

func fixedStartup() uint64 { return startupBytes }

// machineOf returns the machine for one more server or client of a test.
func machineOf(t testing.TB, ip string) machine {
	m := realMachine
	m.stdout = logOnFailure(t)
	m.startupBytes = fixedStartup
	if n := fakeNetworkOf(t); n != nil {
		m.network, m.newPoller = n.NewHost(ip), newFakeTimePoller
		m.memory = new(fakeContainer)
	}
	return m
}

// A fakeTimePoller makes a busy loop's passes take time. Otherwise a loop that polls until something
// is due would stop the clock.
type fakeTimePoller struct{ netio.Poller }

func newFakeTimePoller(string) (netio.Poller, error) {
	p, err := netio.NewPoller(netio.Goroutines)
	return fakeTimePoller{p}, err
}

func (p fakeTimePoller) Wait(ready []netio.Handle, timeout time.Duration, idle bool) []netio.Handle {
	if timeout <= 0 {
		time.Sleep(20 * time.Microsecond)
	}
	return p.Poller.Wait(ready, timeout, idle)
}
