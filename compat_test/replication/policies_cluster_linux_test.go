package replication_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestPoliciesInCluster: a cluster client with its default settings keeps calling while the accounts'
// slots move by jobs, then key by key, and while their master hands over to its replica.
func TestPoliciesInCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0, withSlowPolicies(t)...)
	var ids []string
	for _, p := range nodes {
		ids = append(ids, fmt.Sprint(harness.GoRedis(t, p, nil).Do(t.Context(), "CLUSTER", "MYID").Val()))
	}
	// go-redis sends an empty name to a random node, and after TRYAGAIN it begins anew. So a correct
	// cluster can answer MOVED, TRYAGAIN, MOVED and ASK, which is more than its default allows.
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[2].Address}, ReadTimeout: harness.Patience, MaxRedirects: 8})
	defer client.Close()
	all := openAccounts(t, client)
	wantOnlyAt := func(owner *harness.Process) {
		t.Helper()
		all.wantKept(t, client)
		for _, p := range nodes {
			node := harness.GoRedis(t, p, nil)
			harness.WaitFor(t, "only the slots' owner has keys", func() bool { return (node.DBSize(t.Context()).Val() > 0) == (p == owner) })
		}
	}

	all.callDuring(t, client, func() { moveByJobs(t, nodes[:2], accountSlots, testenv.Size(2, 20)) })
	wantOnlyAt(nodes[0])

	owner := 0
	for range testenv.Size(2, 20) {
		from := owner
		owner = (owner + 1) % len(nodes)
		all.callDuring(t, client, func() {
			harness.ClusterCLI(t, "reshard", nodes[0].Address, "--cluster-from", ids[from], "--cluster-to", ids[owner],
				"--cluster-slots", fmt.Sprint(accountSlots), "--cluster-pipeline", "1", "--cluster-yes")
		})
		wantOnlyAt(nodes[owner])
	}

	added := harness.StartNode(t, t.TempDir(), testenv.FreePort(t), withSlowPolicies(t)...)
	harness.ClusterCLI(t, "add-node", added.Address, nodes[0].Address, "--cluster-slave", "--cluster-master-id", ids[owner])
	replica, master := harness.GoRedis(t, added, nil), harness.GoRedis(t, nodes[owner], nil)
	all.callDuring(t, client, func() {
		harness.WaitFor(t, "the replica can take over", func() bool { return replica.ClusterFailover(t.Context()).Err() == nil })
		harness.WaitFor(t, "the master has become a replica", func() bool {
			return master.InfoMap(t.Context(), "replication").Item("Replication", "role") == "slave"
		})
	})
	all.wantExact(t, client)
}
