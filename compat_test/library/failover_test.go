package compat_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// startClusterWithReplica starts a cluster whose last node is a replica of the first.
func startClusterWithReplica(t *testing.T, arguments ...string) (s limiterStore) {
	t.Helper()
	for range clusterMasters + 1 {
		s = append(s, startClusterNode(t, testenv.FreePort(t), arguments...))
	}
	s.formCluster(t)
	return s
}

// TestLimiterClusterFailover: CLUSTER FAILOVER under load forgets no call and doubles none.
func TestLimiterClusterFailover(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterWithReplica(t)
	l := openLimiter(t, limiter.Config{URL: s.url()})
	traffic := startTraffic(t, l, newIdentity)
	master, replica := s[0], s[clusterMasters]
	for range testenv.Size(2, 20) {
		traffic.flows(t)
		waitFor(t, "the replica takes over", func() bool { // a failover that is slow is abandoned
			replica.client.ClusterFailover(t.Context())
			return replica.client.InfoMap(t.Context(), "replication").Item("Replication", "role") == "master"
		})
		master.await(t, "master_link_status:up", "INFO", "replication")
		master, replica = replica, master
		l.awaitStore(t)
	}
	traffic.flows(t)
	traffic.wantChargedOnce(t, s)
}

// TestLimiterClusterMasterKilled kills the only node that the Limiter's URL names.
func TestLimiterClusterMasterKilled(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterWithReplica(t, "--cluster-node-timeout", "2000")
	s[0].do(t, "CONFIG", "SET", "sync-replicas", "1") // so the failover forgets no allowed call
	l := openLimiter(t, limiter.Config{URL: s.url()})
	traffic := startTraffic(t, l, newIdentity)
	l.awaitStore(t)
	traffic.flows(t)
	s[0].kill()
	l.awaitStore(t)
	traffic.flows(t)
	traffic.wantChargedOnce(t, s[1:])
	waitFor(t, "no master is still reported as failed", func() bool {
		failed := map[string]bool{}
		for _, report := range l.healthReports() {
			if failed[report.addr] = true; report.err == nil {
				delete(failed, report.addr)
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
	master, replica := s[0], s[clusterMasters]
	l := openLimiter(t, limiter.Config{URL: s[1].url(), Timeout: time.Second})
	rule := longLimit(limiter.Window, "calls", "", 1000)
	rule.OnFailure = limiter.FailOpen
	costs := map[string]int64{}
	during := func(change func()) {
		var streams sync.WaitGroup
		reservations := make([]*limiter.Reservation, 100)
		for i := range reservations {
			org, cost := identityOn(0), int64(i%30)
			costs[org] = cost
			reservations[i] = l.Reserve(t.Context(), "{"+org+"}user", rule, limiter.Policy{Name: "tokens", Key: org, Cost: 15, OnFailure: limiter.FailOpen})
			if err := reservations[i].Add(cost); err != nil || !reservations[i].Allowed {
				t.Fatalf("%s, %v", verdictOf(reservations[i].Decision), err)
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
			waitFor(t, fmt.Sprint(org, " is charged ", cost), func() bool { return replica.used(t, org+" tokens") == cost })
		}
	}
	during(func() {
		waitFor(t, "the replica takes over", func() bool {
			replica.client.ClusterFailover(t.Context())
			return replica.client.InfoMap(t.Context(), "replication").Item("Replication", "role") == "master"
		})
	})
	master.await(t, "master_link_status:up", "INFO", "replication")
	master, replica = replica, master
	master.do(t, "CONFIG", "SET", "sync-replicas", "1")
	l.awaitStore(t)
	during(master.kill)
	if dropped := l.droppedByName(); len(dropped) > 0 {
		t.Errorf("dropped %v", dropped)
	}
}
