//go:build valkey

// These tests need Valkey 9.1's programs in PATH under Redis's names: see the peers stage of .ci/run.

package replication_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// TestValkeyAtomicMigration reshards and rebalances with valkey-cli. No key forgets a call.
func TestValkeyAtomicMigration(t *testing.T) {
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0)
	var ids []string
	for _, p := range nodes {
		ids = append(ids, harness.GoRedis(t, p, nil).ClusterMyID(t.Context()).Val())
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[0].Address}, ReadTimeout: harness.Patience})
	defer client.Close()
	remaining := int64(100)
	throttleAll := func() {
		t.Helper()
		remaining--
		for i := range 300 {
			got, err := client.Do(t.Context(), "CL.THROTTLE", fmt.Sprint("user", i), 99, 1, 1_000_000).Int64Slice()
			if err != nil || got[2] != remaining {
				t.Fatalf("user%d: %v, %v, want %d remaining", i, got, err, remaining)
			}
		}
	}
	throttleAll()
	for _, step := range []struct {
		command string
		options []string
		slots   int // of the first node afterwards, give or take rounding
	}{
		{"reshard", []string{"--cluster-from", ids[0], "--cluster-to", ids[1], "--cluster-slots", "1000"}, 4461},
		{"reshard", []string{"--cluster-from", "all", "--cluster-to", ids[0], "--cluster-slots", "4000"}, 8461},
		{"rebalance", nil, 5461},
		{"rebalance", []string{"--cluster-weight", ids[0] + "=0"}, 0},
	} {
		arguments := []string{step.command, nodes[0].Address, "--cluster-use-atomic-slot-migration", "--cluster-yes"}
		harness.ClusterCLI(t, append(arguments, step.options...)...)
		for _, p := range nodes {
			node := harness.GoRedis(t, p, nil)
			harness.WaitFor(t, "all nodes know that the slots have moved", func() bool {
				excess := -step.slots
				for _, r := range node.ClusterSlots(t.Context()).Val() {
					if r.Nodes[0].ID == ids[0] {
						excess += r.End - r.Start + 1
					}
				}
				return max(excess, -excess) <= 2
			})
		}
		throttleAll()
	}
}
