package harness

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// A Store is a single server or the nodes of a cluster, masters first.
type Store []*StoreNode

// A StoreNode is a server with a client that operates it.
type StoreNode struct {
	*Process
	Client    *redis.Client
	Port      int
	arguments []string
}

// StartStoreNode starts a server that saves no snapshots, with a client that never retries.
func StartStoreNode(t testing.TB, port int, arguments ...string) *StoreNode {
	t.Helper()
	n := &StoreNode{Port: port, arguments: append([]string{"--save", ""}, arguments...)}
	n.Start(t)
	n.Client = GoRedis(t, n.Process, func(options *redis.Options) {
		options.MaxRetries, options.PoolSize = -1, 1
		if i := slices.Index(arguments, "--requirepass"); i >= 0 {
			options.Password = arguments[i+1]
		}
	})
	return n
}

// Start starts the server, or starts it again without its keys.
func (n *StoreNode) Start(t testing.TB) {
	t.Helper()
	n.Process = StartAs(t, false, n.Port, n.arguments...)
}

// Do sends a command that must succeed.
func (n *StoreNode) Do(t testing.TB, words ...any) string {
	t.Helper()
	reply, err := n.Client.Do(t.Context(), words...).Result()
	if err != nil {
		t.Fatalf("%v at %s: %v", words, n.Address, err)
	}
	return fmt.Sprint(reply)
}

// Await repeats a command until its reply contains a text.
func (n *StoreNode) Await(t testing.TB, text string, words ...any) {
	t.Helper()
	what := fmt.Sprintf("%s answers %v with %q", n.Address, words, text)
	Eventually(t, what, FailoverPatience, func() bool {
		reply, err := n.Client.Do(t.Context(), words...).Result()
		return err == nil && strings.Contains(fmt.Sprint(reply), text)
	})
}

// ID returns the node's ID in its cluster.
func (n *StoreNode) ID(t testing.TB) string { return n.Do(t, "CLUSTER", "MYID") }

// URL returns the node's URL, without credentials.
func (n *StoreNode) URL() string { return "redis://" + n.Address }

// URL returns the URL of the first node.
func (s Store) URL() string { return s[0].URL() }

// StartSingleStore starts a store of one server.
func StartSingleStore(t testing.TB, arguments ...string) Store {
	t.Helper()
	return Store{StartStoreNode(t, testenv.FreePort(t), arguments...)}
}

// ClusterMasters is the number of masters in the Limiter's test clusters.
const ClusterMasters = 3

// StartClusterStore starts a cluster without replicas.
func StartClusterStore(t testing.TB, arguments ...string) (s Store) {
	t.Helper()
	for range ClusterMasters {
		s = append(s, StartClusterNode(t, testenv.FreePort(t), arguments...))
	}
	s.FormCluster(t)
	return s
}

// StartClusterNode starts a node that has not joined a cluster yet.
func StartClusterNode(t testing.TB, port int, arguments ...string) *StoreNode {
	t.Helper()
	return StartStoreNode(t, port, append([]string{"--cluster-enabled", "yes", "--shards", "1"}, arguments...)...)
}

// FormCluster divides the slots among the first nodes, and makes any others replicas of the very
// first. It needs no redis-cli.
func (s Store) FormCluster(t testing.TB) {
	t.Helper()
	for i, n := range s {
		if i > 0 {
			n.Await(t, "OK", "CLUSTER", "MEET", "127.0.0.1", s[0].Port)
			n.Await(t, s[0].ID(t), "CLUSTER", "NODES")
		}
		if i < ClusterMasters {
			n.Await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", FirstSlotOf(i), FirstSlotOf(i+1)-1)
		} else {
			n.Await(t, "OK", "CLUSTER", "REPLICATE", s[0].ID(t))
			n.Await(t, "master_link_status:up", "INFO", "replication")
		}
	}
	for _, n := range s {
		n.Await(t, fmt.Sprintf("cluster_known_nodes:%d\r", len(s)), "CLUSTER", "INFO")
		n.Await(t, "cluster_state:ok", "CLUSTER", "INFO")
	}
	for i, n := range s[:ClusterMasters] { // a master serves only once it has its lease
		n.Await(t, "0", "EXISTS", IdentityOn(i))
	}
}

// FirstSlotOf returns the lowest slot that FormCluster gives a master.
func FirstSlotOf(master int) int { return master * slot.Count / ClusterMasters }

// IdentityOn returns a new identity in one of the slots that FormCluster gives a master.
func IdentityOn(master int) string {
	for {
		id := NewIdentity()
		if at := slot.Of([]byte(id)); at >= FirstSlotOf(master) && at < FirstSlotOf(master+1) {
			return id
		}
	}
}

// A StoreStarter is StartSingleStore or StartClusterStore.
type StoreStarter func(t testing.TB, arguments ...string) Store

// OnBothStores runs a test for a single server and for a cluster, in parallel.
func OnBothStores(t *testing.T, test func(*testing.T, StoreStarter)) {
	for name, start := range map[string]StoreStarter{"single": StartSingleStore, "cluster": StartClusterStore} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

// Charged asks the servers, not a Limiter, how many tokens were taken from each LongLimit. It
// spells out the format of stored keys, which must not change.
func (s Store) Charged(t testing.TB, limits ...limiter.Limit) []int64 {
	t.Helper()
	tokens := slices.Repeat([]int64{-1}, len(limits))
	WaitFor(t, "every key is served", func() bool {
		for _, n := range s {
			pipeline, probes := n.Client.Pipeline(), map[int]*redis.Cmd{}
			for i, lim := range limits {
				if tokens[i] < 0 {
					probes[i] = pipeline.Do(t.Context(), ProbeOf(lim)...)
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

// WantCharged requires that so many tokens were taken from a LongLimit.
func (s Store) WantCharged(t testing.TB, lim limiter.Limit, want int64) {
	t.Helper()
	if got := s.Charged(t, lim)[0]; got != want {
		t.Errorf("limit %s of %s is charged %d tokens, want %d", lim.Name, lim.Key, got, want)
	}
}

// ProbeOf returns the command that reads a LongLimit without charging it.
func ProbeOf(lim limiter.Limit) []any {
	var maxBurst any = lim.Count - 1
	if lim.Algorithm == limiter.Window {
		maxBurst = "WINDOW"
	}
	return []any{"CL.PROBE", StoredKeyOf(lim), maxBurst, lim.Count, int64(LongPeriod.Seconds()), 0}
}

// StoredKeyOf returns the key under which a LongLimit is stored.
func StoredKeyOf(lim limiter.Limit) string {
	rate := fmt.Sprint(lim.Count)
	if lim.Algorithm == limiter.Window {
		rate = "w"
	}
	return fmt.Sprintf("rl:{%s}:%s:%s/%.0fh", lim.Key, lim.Name, rate, LongPeriod.Hours())
}

// Used returns what a caller has used of a policy's first limit, or a key of a rule. what is the two with
// a space between them.
func (n *StoreNode) Used(t testing.TB, what string) int64 {
	caller, limit, _ := strings.Cut(what, " ")
	if strings.Contains(limit, "/") {
		reply, err := n.Client.Do(t.Context(), "CL.MCHECK", caller, limit, 0).Slice()
		if err != nil {
			return -1
		}
		figures := reply[3].([]any)[0].([]any)
		return figures[6].(int64) - figures[7].(int64)
	}
	usage, err := n.Client.Do(t.Context(), "CL.USAGE", caller, limit).Result()
	if err != nil {
		return -1
	}
	return MapsIn(MapsIn(usage.(map[any]any), "policies")[0], "limits")[0]["used"].(int64)
}

// StartTLSStore starts one server or a cluster, and returns the TLS address of a node.
func StartTLSStore(t *testing.T, nodes int, arguments []string) (s Store, address string) {
	t.Helper()
	start := StartStoreNode
	if nodes > 1 {
		start = StartClusterNode
	}
	for range nodes {
		port := testenv.FreePort(t)
		address = testenv.Address(port)
		s = append(s, start(t, testenv.FreePort(t), append(arguments, "--tls-port", fmt.Sprint(port))...))
	}
	if nodes > 1 {
		s.FormCluster(t)
	}
	return s, address
}
