package replication_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// quickFailover is for tests that kill nodes. The others keep the default timeout, so that no node
// seems to have failed on a busy machine.
var quickFailover = []string{"--cluster-node-timeout", "1000"}

// TestClusterByRedisCLI makes a cluster with redis-cli, and adds and removes a node.
func TestClusterByRedisCLI(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0)
	const agree = "[OK] All 16384 slots covered."
	if out := harness.ClusterCLI(t, "check", nodes[1].Address); !strings.Contains(out, agree) {
		t.Error(out)
	}
	added := harness.StartNode(t, t.TempDir(), testenv.FreePort(t))
	harness.ClusterCLI(t, "add-node", added.Address, nodes[0].Address)
	id, err := harness.GoRedis(t, added, nil).Do(t.Context(), "CLUSTER", "MYID").Text()
	if err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "all nodes know the new one", func() bool {
		return strings.Contains(harness.ClusterCLI(t, "info", nodes[2].Address), added.Address)
	})
	harness.ClusterCLI(t, "del-node", nodes[0].Address, id)
	harness.WaitFor(t, "the node has gone", func() bool {
		out := harness.ClusterCLI(t, "check", nodes[0].Address)
		return !strings.Contains(out, added.Address) && strings.Contains(out, agree)
	})
}

// TestClusterKill kills the master of a key without warning, again and again, while a client throttles the key through whichever node serves
// it. Each time the replica takes over, with every call that it has acknowledged and none that was not made.
func TestClusterKill(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	rounds := 2
	if harness.Heavy {
		rounds = 8
	}
	nodes, folders := harness.CreateCluster(t, 6, 1, quickFailover...), map[string]string{}
	for _, p := range nodes {
		folders[p.Address] = p.Command.Args[len(p.Command.Args)-1]
	}
	const burst = 1_000_000 // no token comes back during the test
	var sent, acknowledged int64
	// serves asks one node, since most clients would look for the new master only after a while.
	serves := func(p *harness.Process, replicas int) bool {
		c, err := respclient.Dial(t.Context(), p.Address)
		if err != nil {
			return false
		}
		defer c.Close()
		got, err := c.Do("CL.THROTTLE", "k", fmt.Sprint(burst), "1", "3600")
		if got.Err() != nil {
			return false
		}
		if sent++; err != nil {
			return false
		}
		remaining, _ := got.Elements[2].Integer()
		counted := burst + 1 - remaining
		if counted <= acknowledged || counted > sent {
			t.Fatalf("%d calls are counted; %d were sent, and %d acknowledged before the last", counted, sent, acknowledged)
		}
		if got, _ := c.Do("WAIT", fmt.Sprint(replicas), "200"); got.Text == "1" {
			acknowledged = counted
			return true
		}
		return replicas == 0
	}
	throttle := func(replicas int) (by *harness.Process) {
		harness.WaitFor(t, "a node serves the key", func() bool {
			return slices.ContainsFunc(nodes, func(p *harness.Process) bool { by = p; return serves(p, replicas) })
		})
		return by
	}
	for range rounds {
		for range 20 {
			throttle(1)
		}
		master := throttle(0)
		master.Kill()
		throttle(0)
		for i, p := range nodes {
			if p == master {
				var port int
				fmt.Sscanf(p.Address, "127.0.0.1:%d", &port)
				nodes[i] = harness.StartNode(t, folders[p.Address], port, quickFailover...)
			}
		}
	}
}

// TestInterruptedMove: a move that ends halfway is completed by redis-cli --cluster fix, and no key forgets what it owes.
func TestInterruptedMove(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0)
	a, b := harness.GoRedis(t, nodes[0], nil), harness.GoRedis(t, nodes[1], nil)
	ctx := t.Context()
	do := func(client *redis.Client, words ...any) any {
		t.Helper()
		reply, err := client.Do(ctx, words...).Result()
		if err != nil {
			t.Fatal(words, err)
		}
		return reply
	}
	const keys = 20
	for i := range keys {
		harness.Throttle(t, a, fmt.Sprint("{bar}", i), 9, 1, 3600, 3)
	}
	do(b, "CLUSTER", "SETSLOT", 5061, "IMPORTING", do(a, "CLUSTER", "MYID"))
	do(a, "CLUSTER", "SETSLOT", 5061, "MIGRATING", do(b, "CLUSTER", "MYID"))
	_, port, _ := strings.Cut(nodes[1].Address, ":")
	do(a, append([]any{"MIGRATE", "127.0.0.1", port, "", 0, harness.Patience.Milliseconds(), "KEYS"}, do(a, "CLUSTER", "GETKEYSINSLOT", 5061, keys*3/4).([]any)...)...)
	harness.ClusterCLI(t, "fix", nodes[2].Address)
	for i := range keys {
		if reply := harness.Throttle(t, b, fmt.Sprint("{bar}", i), 9, 1, 3600); reply[2] != 6 {
			t.Errorf("key %d: %v", i, reply)
		}
	}
}

// TestImport: redis-cli --cluster import brings the limits of a cellserver, or of a Redis with redis-cell, into a cluster.
func TestImport(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := harness.CreateCluster(t, 3, 0)
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[0].Address}})
	defer cluster.Close()
	for name, from := range map[string]string{"cellserver": harness.StartAs(t, false, testenv.FreePort(t)).Address, "redis": realredis.Start(t).Address} {
		source := redis.NewClient(&redis.Options{Addr: from})
		defer source.Close()
		const keys = 50
		tat := time.Now().Add(6 * time.Hour) // of 10 tokens, one an hour, 6 are gone
		for i := range keys {
			if err := source.Do(t.Context(), "SET", fmt.Sprint(name, i), tat.UnixNano(), "PXAT", tat.UnixMilli()).Err(); err != nil {
				t.Fatal(err)
			}
		}
		harness.ClusterCLI(t, "import", nodes[1].Address, "--cluster-from", from)
		for i := range keys {
			if got, err := cluster.Do(t.Context(), "CL.THROTTLE", fmt.Sprint(name, i), 9, 1, 3600).Int64Slice(); err != nil || got[2] != 3 {
				t.Errorf("%s%d: %v, %v", name, i, got, err)
			}
		}
		if left := source.DBSize(t.Context()).Val(); left != 0 {
			t.Errorf("%s still has %d keys", name, left)
		}
	}
}
