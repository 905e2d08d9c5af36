package clients_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestStandalonePort takes stock clients, our libraries and cellgate through the changes of a cluster,
// each at one address. The tables in README.md say what to expect of the stock clients. The test is not
// parallel, because they keep their default timeouts.
func TestStandalonePort(t *testing.T) {
	testenv.SkipUnlessAll(t)
	c := startPortCluster(t)
	callers := slices.Concat(c.startLibraries(t), c.startGates(t))
	var stock []*stockClient
	var rows [][]string // one for each client, although clients that behave alike share a row of the table
	table := clientTable(t)
	for _, row := range tableRows(t, resultsPage, "Pipelines and transactions", 5) {
		for client := range strings.SplitSeq(row[0], ", ") {
			single := "Error" // also for redis-py made by from_url, whose name is not in the table of clients
			if strings.HasPrefix(table[client].standalone, resendsCall) {
				single = resendsCall
			}
			rows = append(rows, append([]string{client, single}, row[1:]...))
		}
	}
	for _, row := range rows {
		bound := onePerClose
		if row[1] == resendsCall {
			bound = noErrors
		}
		library := strings.ToLower(strings.Fields(row[0])[0])
		s := c.startStockClient(t, strings.Join(append([]string{library}, codeSpans(row[0])...), "/"), bound)
		stock, callers = append(stock, s), append(callers, &s.caller)
	}
	// Each step needs the cluster and the callers to have come through the last.
	step := func(name string, take func(*testing.T, *load)) {
		if !t.Run(name, func(t *testing.T) { take(t, startLoad(t, callers)) }) {
			t.FailNow()
		}
	}
	handOver := func(t *testing.T, l *load) {
		c.handOver(t, c.fromMaster(t)[1])
		l.awaitDecisions(t)
	}

	step("start", func(*testing.T, *load) {}) // so that slow first calls are in no other step
	step("handovers", func(t *testing.T, l *load) {
		for range testenv.Size(3, 20) {
			handOver(t, l)
		}
		l.wantExact(t)
		for _, each := range callers {
			for i := range c.nodes {
				if !each.via.answered[i].Load() {
					t.Errorf("%s has not called through node %d", each.name, i)
				}
			}
		}
	})
	step("rolling restarts", func(t *testing.T, l *load) {
		for range testenv.Size(1, 5) {
			for _, n := range c.nodes {
				c.restart(t, n)
				l.awaitDecisions(t)
			}
		}
		l.wantExact(t)
	})
	step("closed during the handshake", func(t *testing.T, l *load) {
		for _, each := range callers {
			each.via.closesNext.Store(true)
		}
		handOver(t, l)
		l.wantExact(t)
	})
	step("killed master", func(t *testing.T, l *load) {
		master := c.master(t)
		master.Kill()
		l.awaitDecisions(t)
		c.start(master)
		c.awaitReady(t)
	})
	step("hung master", func(t *testing.T, l *load) {
		// These clients lack the settings to drop a silent connection, so all go through relays, which
		// close it for them. TestKubernetesEvents freezes the node that the clients are connected to.
		master := c.fromMaster(t)[1]
		master.unlisted.Store(true)
		handOver(t, l)
		master.Suspend(t)
		l.awaitDecisions(t)
		master.Resume(t)
		c.awaitReady(t)
		master.unlisted.Store(false)
	})
	step("handover after the failures", func(t *testing.T, l *load) {
		handOver(t, l)
		l.wantExact(t)
	})
	for i, s := range stock {
		t.Run("cut "+s.name, func(t *testing.T) {
			got := []string{s.cutOutcome(t, "single", 1), s.cutOutcome(t, "pipeline", 5), s.cutOutcome(t, "transaction", 5)}
			if !slices.Equal(got, rows[i][1:]) {
				t.Errorf("got %q, and README.md says %q", got, rows[i][1:])
			}
		})
	}
}

const resendsCall = "No error"

// cutOutcome ends the connection after 3 of 5 calls, or before a single one. It returns the result in
// the words of README.md.
func (s *stockClient) cutOutcome(t *testing.T, way string, calls int) string {
	key := harness.NewIdentity()
	s.via.cutBefore("CL.THROTTLE", int64(min(calls, 4)))
	allowed, err := s.send(way, key, calls)
	if s.via.cut.Load() != nil || err == nil && allowed != int64(calls) {
		t.Errorf("%s: it was not cut, or has lost replies: %d allowed, %v", way, allowed, err)
	}
	t.Logf("%s: %v", way, err)
	for range recoveredAfter {
		if _, err := s.call(key + "-next"); err != nil {
			t.Fatalf("%s: a later call has failed: %v", way, err)
		}
	}
	outcome, used := resendsCall, s.used(t, key)
	if err != nil {
		outcome = "Error"
	}
	if used != allowed {
		outcome += fmt.Sprintf(", but %d calls are counted", used)
	}
	return outcome
}

// TestSyncOnStandalonePort: the sync goes through a relay, and carries on wherever its connection ends.
func TestSyncOnStandalonePort(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const customers = 2000
	c := startPortCluster(t)
	via, plans := c.startBalancer(t), []string{"pro", "max"}
	changeAll := func(t *testing.T) {
		slices.Reverse(plans)
		file := harness.ManyCustomers(customers, plans[0])
		sync := harness.SyncRun{URL: "redis://" + via.address}
		sync.With("--max-changes", fmt.Sprint(customers)).Want(t, file, 0, fmt.Sprint(customers, " changed, 0 unchanged"))
		sync.With("--dry-run").Want(t, file, 0, fmt.Sprint(" 0 to change, ", customers, " unchanged"))
	}
	c.master(t).unlisted.Store(true)
	for command, n := range map[string]int64{"HELLO": 1, "CLUSTER": 1, "CL.POLICY": 1, "CL.USAGE": 700, "CL.ASSIGN": 700} {
		t.Run("cut at "+command, func(t *testing.T) {
			via.cutBefore(command, n)
			changeAll(t)
			if via.cut.Load() != nil {
				t.Error("it was not cut")
			}
		})
	}
	c.master(t).unlisted.Store(false)

	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		t.Run("handovers", func(t *testing.T) {
			enough := via.closed.Load() + testenv.Size[int64](3, 20)
			harness.WaitFor(t, "handovers have met the sync", func() bool {
				c.handOver(t, c.fromMaster(t)[1])
				return via.closed.Load() >= enough
			})
		})
	}()
	for {
		select {
		case <-done:
			return
		default:
			changeAll(t)
		}
	}
}
