package library_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// startClusterWithReplica starts a cluster whose last node is a replica of the first.
func startClusterWithReplica(t *testing.T, arguments ...string) (s harness.Store) {
	t.Helper()
	for range harness.ClusterMasters + 1 {
		s = append(s, harness.StartClusterNode(t, testenv.FreePort(t), arguments...))
	}
	s.FormCluster(t)
	return s
}

// TestLimiterClusterFailover: CLUSTER FAILOVER under load forgets no call and doubles none.
func TestLimiterClusterFailover(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterWithReplica(t)
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	traffic := startTraffic(t, l, harness.NewIdentity)
	master, replica := s[0], s[harness.ClusterMasters]
	for range testenv.Size(2, 20) {
		traffic.flows(t)
		harness.WaitFor(t, "the replica takes over", func() bool { // a failover that is slow is abandoned
			replica.Client.ClusterFailover(t.Context())
			return replica.Client.InfoMap(t.Context(), "replication").Item("Replication", "role") == "master"
		})
		master.Await(t, "master_link_status:up", "INFO", "replication")
		master, replica = replica, master
		l.AwaitStore(t)
	}
	traffic.flows(t)
	traffic.wantChargedOnce(t, s)
}

// TestLimiterClusterMasterKilled kills the only node that the Limiter's URL names.
func TestLimiterClusterMasterKilled(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterWithReplica(t, "--cluster-node-timeout", "2000")
	s[0].Do(t, "CONFIG", "SET", "sync-replicas", "1") // so the failover forgets no allowed call
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	traffic := startTraffic(t, l, harness.NewIdentity)
	l.AwaitStore(t)
	traffic.flows(t)
	s[0].Kill()
	l.AwaitStore(t)
	traffic.flows(t)
	traffic.wantChargedOnce(t, s[1:])
	harness.WaitFor(t, "no master is still reported as failed", func() bool {
		failed := map[string]bool{}
		for _, report := range l.HealthReports() {
			if failed[report.Addr] = true; report.Err == nil {
				delete(failed, report.Addr)
			}
		}
		return len(failed) == 0
	})
}

// Requests of users in organisations go through a handover, and then through the death of a master.
func TestLimiterReservationsThroughFailovers(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterWithReplica(t, limiterPolicyArguments(t, "--cluster-node-timeout", "2000")...)
	master, replica := s[0], s[harness.ClusterMasters]
	l := harness.OpenLimiter(t, limiter.Config{URL: s[1].URL(), Timeout: time.Second})
	rule := harness.LongLimit(limiter.Window, "calls", "", 1000)
	rule.OnFailure = limiter.FailOpen
	costs := map[string]int64{}
	during := func(change func()) {
		var streams sync.WaitGroup
		reservations := make([]*limiter.Reservation, 100)
		for i := range reservations {
			org, cost := harness.IdentityOn(0), int64(i%30)
			costs[org] = cost
			reservations[i] = l.Reserve(t.Context(), "{"+org+"}user", rule, limiter.Policy{Name: "tokens", Key: org, Cost: 15, OnFailure: limiter.FailOpen})
			if err := reservations[i].Add(cost); err != nil || !reservations[i].Allowed {
				t.Fatalf("%s, %v", harness.VerdictOf(reservations[i].Decision), err)
			}
		}
		for i, r := range reservations {
			streams.Go(func() {
				time.Sleep(time.Duration(i*i) * 50 * time.Microsecond)
				_ = r.Settle() // it may be kept
			})
		}
		change()
		streams.Wait()
		for org, cost := range costs {
			harness.WaitFor(t, fmt.Sprint(org, " is charged ", cost), func() bool { return replica.Used(t, org+" tokens") == cost })
		}
	}
	during(func() {
		harness.WaitFor(t, "the replica takes over", func() bool {
			replica.Client.ClusterFailover(t.Context())
			return replica.Client.InfoMap(t.Context(), "replication").Item("Replication", "role") == "master"
		})
	})
	master.Await(t, "master_link_status:up", "INFO", "replication")
	master, replica = replica, master
	master.Do(t, "CONFIG", "SET", "sync-replicas", "1")
	l.AwaitStore(t)
	during(master.Kill)
	if dropped := l.DroppedByName(); len(dropped) > 0 {
		t.Errorf("dropped %v", dropped)
	}
}
