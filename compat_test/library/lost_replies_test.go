package library_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// onProxiedStores runs a test for a single server and for a cluster, which url reaches only through
// proxies that obey trap.
func onProxiedStores(t *testing.T, test func(t *testing.T, s harness.Store, url string, trap *harness.ReplyTrap)) {
	t.Run("single", func(t *testing.T) {
		t.Parallel()
		s, trap := harness.StartSingleStore(t), &harness.ReplyTrap{}
		test(t, s, "redis://"+harness.StartFaultyProxy(t, s[0].Address, trap.Judge).Address, trap)
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		var (
			s     harness.Store
			trap  harness.ReplyTrap
			proxy harness.FaultyProxy
		)
		for range harness.ClusterMasters {
			port := testenv.FreePort(t)
			proxy = harness.StartFaultyProxy(t, testenv.Address(port), trap.Judge)
			s = append(s, harness.StartClusterNode(t, port, "--cluster-announce-port", fmt.Sprint(proxy.Port)))
		}
		s.FormCluster(t)
		test(t, s, "redis://"+proxy.Address, &trap)
	})
}

// TestLimiterCutConnections closes connections after the server has carried out a command and
// before the reply arrives. A decision is then repeated once, and a charge or refund never.
func TestLimiterCutConnections(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	onProxiedStores(t, func(t *testing.T, s harness.Store, url string, trap *harness.ReplyTrap) {
		l := harness.OpenLimiter(t, limiter.Config{URL: url})
		for algorithm, name := range harness.AlgorithmNames {
			t.Run(name, func(t *testing.T) { testCutCommands(t, s, l, trap, algorithm) })
		}
		t.Run("under load", func(t *testing.T) {
			traffic := startTraffic(t, l, harness.NewIdentity)
			for range testenv.Size(8, 100) {
				traffic.flows(t)
				trap.Arm("CL.", harness.CutAtReply)
				harness.WaitFor(t, "a connection is cut", trap.HasStruck)
			}
			l.AwaitStore(t)
			if _, repeated := traffic.wantChargedAtMost(t, s, 2); repeated == 0 {
				t.Error("no call was repeated")
			}
		})
	})
}

func testCutCommands(t *testing.T, s harness.Store, l *harness.WatchedLimiter, trap *harness.ReplyTrap, algorithm limiter.Algorithm) {
	const repeated = 30
	// cut gives a limit 10 tokens of debt, and loses the reply to the next command on it.
	cut := func(what string, want int64, act func(limiter.Limit, limiter.Decision) error) {
		t.Helper()
		lim := harness.LongLimit(algorithm, "api", harness.NewIdentity(), 100)
		lim.Cost = 10
		d := l.MustAllow(t, lim)
		trap.Arm(harness.StoredKeyOf(lim), harness.CutAtReply)
		if err := act(lim, d); (err == nil) != (want == repeated) || !trap.HasStruck() {
			t.Fatalf("%s has the error %v; its reply was lost: %t", what, err, trap.HasStruck())
		}
		l.AwaitStore(t)
		if got := s.Charged(t, lim)[0]; got != want {
			t.Errorf("after %s, %d tokens are charged, want %d", what, got, want)
		}
	}
	cut("Allow", repeated, func(lim limiter.Limit, _ limiter.Decision) error {
		return l.Allow(t.Context(), lim).Err
	})
	cut("Allow with two limits", repeated, func(lim limiter.Limit, _ limiter.Decision) error {
		return l.Allow(t.Context(), lim, harness.LongLimit(algorithm, "second", lim.Key, 100)).Err
	})
	cut("Wait", repeated, func(lim limiter.Limit, _ limiter.Decision) error {
		return l.Wait(t.Context(), lim).Err
	})
	cut("Settle for more", 13, func(lim limiter.Limit, d limiter.Decision) error {
		return l.Settle(t.Context(), d, lim.Name, 13)
	})
	cut("Settle for less", 7, func(lim limiter.Limit, d limiter.Decision) error {
		return l.Settle(t.Context(), d, lim.Name, 7)
	})
}

// TestLimiterDroppedReplies silences a connection without closing it, as a firewall may. The
// Limiter must give it up by itself, and must not repeat on the next one what it had sent.
func TestLimiterDroppedReplies(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	onProxiedStores(t, func(t *testing.T, s harness.Store, url string, trap *harness.ReplyTrap) {
		l := harness.OpenLimiter(t, limiter.Config{URL: url, Timeout: time.Second, ConnectTimeout: time.Second})
		traffic := startTraffic(t, l, harness.NewIdentity)
		for range testenv.Size(1, 5) {
			traffic.flows(t)
			trap.Arm("CL.", harness.DropReplies)
			harness.WaitFor(t, "a connection is silent", trap.HasStruck)
			l.AwaitStore(t)
		}
		traffic.flows(t)
		if len(traffic.wantChargedOnce(t, s)) == 0 {
			t.Error("no call failed")
		}
	})
}
