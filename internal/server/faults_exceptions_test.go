package server

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestLedgersExceptions brings about the cases that the ledger allows and that seeds hardly ever reach.
// An exception that is no longer needed fails here, and should then be removed.
func TestLedgersExceptions(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	for exception, inject := range map[string]func(*faultRun){
		restartedSuccessor: (*faultRun).restartBestReplicaInPartition,
		masterAwaitsLeader: (*faultRun).restartMasterWithoutLeader,
		readyWithoutLeader: (*faultRun).cutReplicaFromMasterAndLeader,
		readyInElection:    (*faultRun).cutReplicaBeforeElection,
	} {
		t.Run(exception, func(t *testing.T) {
			// Raft's timeouts are random, so only about two of three elections last long enough.
			const maxClusters = 30
			for range maxClusters {
				if isNeeded(t, exception, inject) {
					return
				}
			}
			t.Error("the ledger did not need this exception")
		})
	}
}

// isNeeded takes a new cluster through faults, under all of the ledger's checks.
func isNeeded(t *testing.T, exception string, inject func(*faultRun)) (needed bool) {
	inFakeTime(t, func(t *testing.T) {
		r := startFaultRun(newTestCluster(t, 3, nil), encode(budgetCall...))
		time.Sleep(10 * time.Second)
		inject(r)
		r.finish()
		r.ledger.mu.Lock()
		defer r.ledger.mu.Unlock()
		needed = r.ledger.noted[exception]
	})
	return needed
}

// separate cuts both routes between two nodes, and blames the second.
func (r *faultRun) separate(n, blamed *testNode, lasts time.Duration) {
	var routes sync.WaitGroup
	routes.Go(func() { r.cut(n, blamed, blamed, lasts) })
	routes.Go(func() { r.cut(blamed, n, blamed, lasts) })
	routes.Wait()
}

// leaderAmong waits until one of some nodes is the leader, and returns it.
func (r *faultRun) leaderAmong(nodes ...*testNode) *testNode {
	isLeader := func(n *testNode) bool {
		s := n.server()
		if s == nil {
			return false
		}
		leader := s.member.Leader()
		return leader != nil && leader.ID == s.view.Load().Self.ID
	}
	r.within(time.Minute, "there is a leader", func() bool { return slices.ContainsFunc(nodes, isLeader) })
	return nodes[slices.IndexFunc(nodes, isLeader)]
}

// The replica that has not restarted may take over, but the restarted one has more, and takes its place.
func (r *faultRun) restartBestReplicaInPartition() {
	master, best, behind := r.nodes[0], r.nodes[1], r.nodes[2]
	var faults sync.WaitGroup
	defer faults.Wait()
	faults.Go(func() { r.separate(master, behind, 40*time.Second) })
	time.Sleep(10 * time.Second)
	faults.Go(func() { r.separate(master, best, 30*time.Second) })
	r.restart(best, 0, 0)
}

// All nodes crash. The replicas elect a leader, which the master cannot reach when it returns.
func (r *faultRun) restartMasterWithoutLeader() {
	master, replicas := r.nodes[0], r.nodes[1:]
	var faults sync.WaitGroup
	defer faults.Wait()
	faults.Go(func() { r.restart(master, 0, 15*time.Second) })
	for _, n := range replicas {
		faults.Go(func() { r.restart(n, 0, time.Second) })
	}
	time.Sleep(2 * time.Second)
	r.separate(master, r.leaderAmong(replicas...), time.Minute)
}

func (r *faultRun) cutReplicaFromMasterAndLeader() {
	r.cutReplicaThen(func(replica, leader *testNode) { r.separate(leader, replica, 20*time.Second) })
}

func (r *faultRun) cutReplicaBeforeElection() {
	r.cutReplicaThen(func(_, leader *testNode) { r.restart(leader, 0, time.Second) })
}

// cutReplicaThen has a replica lose its master, and later the leader. To the replica, that looks like a failover.
func (r *faultRun) cutReplicaThen(loseLeader func(replica, leader *testNode)) {
	leader, master, replica := r.nodes[0], r.nodes[1], r.nodes[2]
	master.dial().expect("CLUSTER FAILOVER", "OK")
	time.Sleep(testTimeout)
	var faults sync.WaitGroup
	defer faults.Wait()
	faults.Go(func() { r.separate(master, replica, 30*time.Second) })
	time.Sleep(testTimeout)
	loseLeader(replica, leader)
}
