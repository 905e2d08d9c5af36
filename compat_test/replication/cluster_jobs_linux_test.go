package replication_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestLimitsHoldWhileSlotsMove: CLUSTER MIGRATION moves slots back and forth while clients use up the limits of their keys. Each key admits as
// many calls as if nothing moved, and no client sees an error.
func TestLimitsHoldWhileSlotsMove(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	moves := 2
	if harness.Heavy {
		moves = 20
	}
	const limit, callers = 100, 4
	moving := testenv.Size(20, 100)
	nodes := harness.CreateCluster(t, 3, 0)
	admitted := map[string]*atomic.Int64{}
	for i := 0; len(admitted) < 2*moving; i++ {
		if key := fmt.Sprint("user", i); slot.Of([]byte(key)) < moving {
			admitted[key] = new(atomic.Int64)
		}
	}
	var moved atomic.Bool
	var calling sync.WaitGroup
	for range callers {
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[2].Address}, ReadTimeout: harness.Patience})
		defer client.Close()
		calling.Go(func() {
			for ended, refused := false, 0; !ended || refused < len(admitted); {
				ended, refused = moved.Load(), 0
				for key, n := range admitted {
					got, err := client.Do(t.Context(), "CL.THROTTLE", key, limit-1, 1, 1_000_000).Int64Slice()
					switch {
					case err != nil:
						t.Errorf("%s: %v", key, err)
						return
					case got[0] == 0:
						n.Add(1)
					default:
						refused++
					}
				}
			}
		})
	}
	moveByJobs(t, nodes[:2], moving, moves)
	moved.Store(true)
	calling.Wait()
	for key, n := range admitted {
		if n.Load() != limit {
			t.Errorf("%s has admitted %d calls, not %d", key, n.Load(), limit)
		}
	}
	for _, p := range nodes {
		if errors := harness.GoRedis(t, p, nil).Info(t.Context(), "errorstats").Val(); strings.Contains(errors, "TRYAGAIN") {
			t.Error("clients that don't try again have seen an error:", errors)
		}
	}
}

// moveByJobs moves the first slots from one of two nodes to the other and back, several times.
func moveByJobs(t testing.TB, pair []*harness.Process, slots, times int) {
	t.Helper()
	for i := range times {
		to := harness.GoRedis(t, pair[1-i%2], nil)
		status := func() string { return fmt.Sprint(to.Do(t.Context(), "CLUSTER", "MIGRATION", "STATUS", "ALL").Val()) }
		harness.WaitFor(t, "the target knows that it has given the slots away", func() bool { return t.Failed() || strings.Count(status(), "completed") == i })
		if err := to.Do(t.Context(), "CLUSTER", "MIGRATION", "IMPORT", 0, slots-1).Err(); err != nil {
			t.Error(err)
			return
		}
		harness.Eventually(t, "the slots have moved", 5*harness.Patience, func() bool {
			jobs := status()
			if strings.Contains(jobs, "failed") {
				t.Error(jobs)
			}
			return t.Failed() || strings.Count(jobs, "completed") == i+1
		})
	}
}
