package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// A limiterStore is a single server or the nodes of a cluster, masters first.
type limiterStore []*storeNode

// A storeNode is a server with a client that operates it.
type storeNode struct {
	*process
	client    *redis.Client
	port      int
	arguments []string
}

func startStoreNode(t testing.TB, port int, arguments ...string) *storeNode {
	t.Helper()
	n := &storeNode{port: port, arguments: append([]string{"--save", ""}, arguments...)}
	n.start(t)
	n.client = goRedis(t, n.process, func(options *redis.Options) {
		options.MaxRetries, options.PoolSize = -1, 1
		if i := slices.Index(arguments, "--requirepass"); i >= 0 {
			options.Password = arguments[i+1]
		}
	})
	return n
}

// start starts the server, or starts it again without its keys.
func (n *storeNode) start(t testing.TB) {
	t.Helper()
	n.process = startAs(t, false, n.port, n.arguments...)
}

// do sends a command that must succeed.
func (n *storeNode) do(t testing.TB, words ...any) string {
	t.Helper()
	reply, err := n.client.Do(t.Context(), words...).Result()
	if err != nil {
		t.Fatalf("%v at %s: %v", words, n.address, err)
	}
	return fmt.Sprint(reply)
}

// await repeats a command until its reply contains a text.
func (n *storeNode) await(t testing.TB, text string, words ...any) {
	t.Helper()
	what := fmt.Sprintf("%s answers %v with %q", n.address, words, text)
	eventually(t, what, failoverPatience, func() bool {
		reply, err := n.client.Do(t.Context(), words...).Result()
		return err == nil && strings.Contains(fmt.Sprint(reply), text)
	})
}

func (n *storeNode) id(t testing.TB) string { return n.do(t, "CLUSTER", "MYID") }

func (n *storeNode) url() string { return "redis://" + n.address }

func (s limiterStore) url() string { return s[0].url() }

func startSingleStore(t testing.TB, arguments ...string) limiterStore {
	t.Helper()
	return limiterStore{startStoreNode(t, testenv.FreePort(t), arguments...)}
}

// clusterMasters is the number of masters in the Limiter's test clusters.
const clusterMasters = 3

// startClusterStore starts a cluster without replicas.
func startClusterStore(t testing.TB, arguments ...string) (s limiterStore) {
	t.Helper()
	for range clusterMasters {
		s = append(s, startClusterNode(t, testenv.FreePort(t), arguments...))
	}
	s.formCluster(t)
	return s
}

func startClusterNode(t testing.TB, port int, arguments ...string) *storeNode {
	t.Helper()
	return startStoreNode(t, port, append([]string{"--cluster-enabled", "yes", "--shards", "1"}, arguments...)...)
}

// formCluster divides the slots among the first nodes, and makes any others replicas of the very
// first. It needs no redis-cli.
func (s limiterStore) formCluster(t testing.TB) {
	t.Helper()
	for i, n := range s {
		if i > 0 {
			n.await(t, "OK", "CLUSTER", "MEET", "127.0.0.1", s[0].port)
			n.await(t, s[0].id(t), "CLUSTER", "NODES")
		}
		if i < clusterMasters {
			n.await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", firstSlotOf(i), firstSlotOf(i+1)-1)
		} else {
			n.await(t, "OK", "CLUSTER", "REPLICATE", s[0].id(t))
			n.await(t, "master_link_status:up", "INFO", "replication")
		}
	}
	for _, n := range s {
		n.await(t, fmt.Sprintf("cluster_known_nodes:%d\r", len(s)), "CLUSTER", "INFO")
		n.await(t, "cluster_state:ok", "CLUSTER", "INFO")
	}
	for i, n := range s[:clusterMasters] { // a master serves only once it has its lease
		n.await(t, "0", "EXISTS", identityOn(i))
	}
}

func firstSlotOf(master int) int { return master * slot.Count / clusterMasters }

// identityOn returns a new identity in one of the slots that formCluster gives a master.
func identityOn(master int) string {
	for {
		id := newIdentity()
		if at := slot.Of([]byte(id)); at >= firstSlotOf(master) && at < firstSlotOf(master+1) {
			return id
		}
	}
}

type storeStarter func(t testing.TB, arguments ...string) limiterStore

// onBothStores runs a test for a single server and for a cluster, in parallel.
func onBothStores(t *testing.T, test func(*testing.T, storeStarter)) {
	for name, start := range map[string]storeStarter{"single": startSingleStore, "cluster": startClusterStore} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

// charged asks the servers, not a Limiter, how many tokens were taken from each longLimit. It
// spells out the format of stored keys, which must not change.
func (s limiterStore) charged(t testing.TB, limits ...limiter.Limit) []int64 {
	t.Helper()
	tokens := slices.Repeat([]int64{-1}, len(limits))
	waitFor(t, "every key is served", func() bool {
		for _, n := range s {
			pipeline, probes := n.client.Pipeline(), map[int]*redis.Cmd{}
			for i, lim := range limits {
				if tokens[i] < 0 {
					probes[i] = pipeline.Do(t.Context(), probeOf(lim)...)
				}
			}
			_, _ = pipeline.Exec(t.Context()) // each probe has its own error, usually MOVED
			for i, probe := range probes {
				if reply, err := probe.Int64Slice(); err == nil {
					tokens[i] = reply[1] - reply[2]
				}
			}
		}
		return !slices.Contains(tokens, -1)
	})
	return tokens
}

func (s limiterStore) wantCharged(t testing.TB, lim limiter.Limit, want int64) {
	t.Helper()
	if got := s.charged(t, lim)[0]; got != want {
		t.Errorf("limit %s of %s is charged %d tokens, want %d", lim.Name, lim.Key, got, want)
	}
}

func probeOf(lim limiter.Limit) []any {
	var maxBurst any = lim.Count - 1
	if lim.Algorithm == limiter.Window {
		maxBurst = "WINDOW"
	}
	return []any{"CL.PROBE", storedKeyOf(lim), maxBurst, lim.Count, int64(longPeriod.Seconds()), 0}
}

func storedKeyOf(lim limiter.Limit) string {
	rate := fmt.Sprint(lim.Count)
	if lim.Algorithm == limiter.Window {
		rate = "w"
	}
	return fmt.Sprintf("rl:{%s}:%s:%s/%.0fh", lim.Key, lim.Name, rate, longPeriod.Hours())
}
