package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// startCluster starts a cluster whose first masters share the slots; each further node follows one of them, in turn.
func startCluster(t *testing.T, masters, replicas int, configure func(*Config)) (nodes []*Server) {
	t.Helper()
	var ids []string
	for i := range masters + replicas {
		s := startServer(t, func(c *Config) {
			c.ClusterEnabled, c.ClusterNodeTimeoutMillis, c.Shards, c.Save = true, 20_000, 1, nil
			if configure != nil {
				configure(c)
			}
		})
		nodes = append(nodes, s)
		c := dial(t, s)
		ids = append(ids, strings.Trim(c.run("CLUSTER MYID"), `"`))
		if i < masters {
			c.expect(fmt.Sprintf("CLUSTER ADDSLOTSRANGE %d %d", slot.Count*i/masters, slot.Count*(i+1)/masters-1), "OK")
		}
		if i > 0 {
			c.expect(fmt.Sprintf("CLUSTER MEET %s %d", ipOf(nodes[0].config()), nodes[0].config().Port), "OK")
		}
		if i >= masters {
			c.expect("CLUSTER REPLICATE "+ids[(i-masters)%masters], "OK")
		}
	}
	for _, s := range nodes {
		eventually(t, "all nodes know the same", func() bool {
			view := s.view.Load()
			return len(view.Nodes()) == masters+replicas && !view.IsDown && (s.isReplica() == !view.Self.IsMaster())
		})
	}
	if fakeNetworkOf(t) != nil {
		time.Sleep(2 * time.Second) // the founder is the only voter until it has looked at the group again
	}
	return nodes
}

// quickFailover is for tests that wait until a node has failed. In the others the timeout is long, so
// that no node seems to have failed on a busy machine.
func quickFailover(c *Config) { c.ClusterNodeTimeoutMillis = 2000 }

// clusterClient returns a client that knows one node.
func clusterClient(t *testing.T, s *Server) *redis.ClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{fmt.Sprintf("127.0.0.1:%d", s.config().Port)}, ReadTimeout: patience, Dialer: dialerOf(t)})
	cleanUp(t, func() { client.Close() })
	return client
}

// TestClientFindsKeys: a client of Redis Cluster finds the node of each key, one by one, in pipelines and in transactions.
func TestClientFindsKeys(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		nodes := startCluster(t, 3, 1, configure)
		client, ctx := clusterClient(t, nodes[3]), t.Context()
		const keys = 100
		for round := range 2 {
			pipeline := client.Pipeline()
			for i := range keys {
				key := fmt.Sprint("user:", i)
				if got, err := client.Do(ctx, "CL.THROTTLE", key, 9, 1, 60).Int64Slice(); err != nil || got[2] != int64(9-2*round) {
					t.Fatal(key, got, err)
				}
				pipeline.Do(ctx, "CL.THROTTLE", key, 9, 1, 60)
			}
			replies, err := pipeline.Exec(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for i, reply := range replies {
				if got, err := reply.(*redis.Cmd).Int64Slice(); err != nil || got[2] != int64(8-2*round) {
					t.Fatal(i, got, err)
				}
			}
		}
		if _, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Do(ctx, "CL.THROTTLE", "{user:1}:a", 9, 1, 60)
			p.Do(ctx, "CL.THROTTLE", "{user:1}:b", 9, 1, 60)
			return nil
		}); err != nil {
			t.Error(err)
		}
		total := int64(0)
		for _, s := range nodes[:3] {
			size, err := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", s.config().Port)}).DBSize(ctx).Result()
			if err != nil || size < keys/5 {
				t.Errorf("a node has %d keys: %v", size, err)
			}
			total += size
		}
		if total != keys+2 {
			t.Errorf("the nodes have %d keys", total)
		}
	})
}

// TestReplicasOfACluster: a replica has what its master has, sends others there, and answers reads for those who ask for that.
func TestReplicasOfACluster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 2, quickFailover)
		master, replica := dial(t, nodes[0]), dial(t, nodes[2])
		master.expect("CL.THROTTLE bar 1 1 60", "[0 2 1 -1 60]")
		moved := fmt.Sprintf("-MOVED 5061 127.0.0.1:%d", nodes[0].config().Port)
		replica.expect("EXISTS bar", moved)
		replica.expect("READONLY", "OK")
		eventually(t, "the replica has the key", func() bool { return replica.run("EXISTS bar") == "1" })
		replica.expect("CL.THROTTLE bar 1 1 60", moved)
		replica.expect("READWRITE", "OK")
		replica.expect("EXISTS bar", moved)
		if got := replica.run("CLUSTER FAILOVER FORCE"); got != "OK" {
			t.Fatal(got)
		}
		if got := replica.run("CL.THROTTLE bar 1 1 60"); !fits("[0 2 0 -1 *]", got) {
			t.Errorf("after it has taken over: %s", got)
		}
		eventually(t, "the old master follows", func() bool {
			return master.run("EXISTS bar") == fmt.Sprintf("-MOVED 5061 127.0.0.1:%d", nodes[2].config().Port) && nodes[0].isReplica()
		})
	})
}

// TestPlannedFailover hands the master's part back and forth while clients call. No call fails, and none is forgotten.
func TestPlannedFailover(t *testing.T) {
	parallel(t)
	nodes := startCluster(t, 1, 2, nil)
	client, ctx := clusterClient(t, nodes[0]), t.Context()
	var answered atomic.Int64
	ended, stop := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for n := 0; ; n++ {
			got, err := client.Do(ctx, "CL.THROTTLE", "k", 1_000_000, 1, 1_000).Int64Slice()
			if err != nil || got[2] != int64(1_000_000-n) {
				t.Errorf("call %d: %v, %v", n, got, err)
				return
			}
			answered.Add(1)
			time.Sleep(time.Millisecond)
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	for i := range testenv.Size(3, 6) {
		to, before := nodes[1+i%2], answered.Load()
		eventually(t, "calls are answered again", func() bool { return answered.Load() > before+10 || t.Failed() })
		eventually(t, "the replica can take over", func() bool {
			got := dial(t, to).run("CLUSTER FAILOVER")
			return got == "OK"
		})
	}
	close(stop)
	<-ended
}

// TestMasterIsLost: when a master has gone, its replica takes over what it had.
func TestMasterIsLost(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 3, 1, quickFailover)
		client, ctx := clusterClient(t, nodes[1]), t.Context()
		if err := client.Do(ctx, "CL.THROTTLE", "bar", 1, 1, 3600).Err(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the replica has the key", func() bool {
			c := dial(t, nodes[3])
			c.expect("READONLY", "OK")
			return c.run("EXISTS bar") == "1"
		})
		if err := nodes[0].Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the replica decides", func() bool {
			client.ReloadState(ctx) // it would do so by itself, but only once in a while
			got, err := client.Do(ctx, "CL.THROTTLE", "bar", 1, 1, 3600).Int64Slice()
			return err == nil && got[2] == 0
		})
	})
}

// TestNoMajority: a node that is left alone refuses to decide, unless the configuration wants otherwise.
func TestNoMajority(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		for _, lease := range []string{"strict", "loose"} {
			nodes := startCluster(t, 3, 0, func(c *Config) { c.ClusterLease, c.ClusterRequireFullCoverage = lease, false; quickFailover(c) })
			c := dial(t, nodes[0])
			c.expect("CL.THROTTLE bar 1 1 3600", "[0 2 1 -1 3600]")
			for _, s := range nodes[1:] {
				if err := s.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if lease == "strict" {
				// Not by polling c: a call that is under way when the lease ends costs its connection.
				eventually(t, "the lease ends", func() bool { return !nodes[0].mayDecide() })
				c.expect("TTL bar", "-"+cluster.ErrDown)
				c.expect("CL.THROTTLE bar 1 1 3600", "-"+cluster.ErrDown)
				c.expect("PSYNC ? -1", "-NOMASTERLINK Can't SYNC before it is clear that this node is still the master")
				continue
			}
			time.Sleep(nodes[0].nodeTimeout() * 3 / 2)
			if got := c.run("CL.THROTTLE bar 1 1 3600"); !fits("[0 2 0 -1 *]", got) {
				t.Errorf("loose: %s", got)
			}
		}
	})
}

// TestChangesInTransactions: redis-cli repairs slots by transactions. Their loop waits for others of the cluster, and these for it.
func TestChangesInTransactions(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		for _, s := range startCluster(t, 3, 0, func(c *Config) { c.ClusterRequireFullCoverage = false }) {
			c := dial(t, s)
			slots, _ := s.member.Map()
			slot := slots.Slots(strings.Trim(c.run("CLUSTER MYID"), `"`))[0].First
			dialogue{
				{"MULTI", "OK"}, {fmt.Sprintf("CLUSTER DELSLOTS %d", slot), "QUEUED"}, {fmt.Sprintf("CLUSTER ADDSLOTS %d", slot), "QUEUED"},
				{"CLUSTER BUMPEPOCH", "QUEUED"}, {"EXEC", "[OK OK *]"},
			}.run(t, c)
			for _, line := range []string{"CLUSTER MEET 127.0.0.1 7000", "CLUSTER RESET", "CLUSTER FAILOVER", fmt.Sprintf("CLUSTER SETSLOT %d NODE x", slot),
				"MIGRATE 127.0.0.1 7000 bar 0 1000"} {
				c.expect("MULTI", "OK")
				if got := c.run(line); strings.HasPrefix(got, "-MOVED") {
					c.expect("DISCARD", "OK")
					continue
				}
				if got := c.run("EXEC"); !strings.HasPrefix(got, "[-ERR") {
					t.Errorf("%s in a transaction: %s", line, got)
				}
			}
		}
	})
}

// TestMessagesInCluster: PUBLISH reaches the subscribers at all nodes, replicas included, once. A shard channel goes where its slot goes.
func TestMessagesInCluster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 1, nil)
		var subscribers []*client
		for _, s := range nodes {
			c := dial(t, s)
			c.expect("SUBSCRIBE news", `["subscribe" "news" 1]`)
			subscribers = append(subscribers, c)
		}
		shard := dial(t, nodes[0])
		shard.expect("SSUBSCRIBE bar", `["ssubscribe" "bar" 1]`)
		c := dial(t, nodes[0])
		c.expect("PUBLISH news 1", "1")
		c.expect("PUBLISH news 2", "1")
		for _, s := range subscribers {
			s.expectReplies("PUBLISH", `["message" "news" "1"] ["message" "news" "2"]`)
		}
		c.expect("SPUBLISH bar x", "1")
		shard.expectReplies("SPUBLISH", `["smessage" "bar" "x"]`)
		_, other := nodes[1].member.Map()
		c.expect("CLUSTER SETSLOT 5061 NODE "+other, "OK")
		shard.expectReplies("SETSLOT", `["sunsubscribe" "bar" 0]`)
		c.expect("SPUBLISH bar x", fmt.Sprintf("-ASK 5061 127.0.0.1:%d", nodes[1].config().Port))
	})
}

// TestClusterLinks: a node lists its connections to another and from it, until they are closed.
func TestClusterLinks(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, nil)
		ids := idsOf(nodes)
		for i, s := range nodes {
			for _, direction := range []string{"to", "from"} {
				want := fmt.Sprintf(`*["direction" "%s" "node" "%s" "create-time" 1* "events" "r" "send-buffer-allocated" 0 "send-buffer-used" 0]*`, direction, ids[1-i])
				eventually(t, "there is a link "+direction+" the other", func() bool { return fits(want, dial(t, s).run("CLUSTER LINKS")) })
			}
		}
		if err := nodes[1].Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		eventually(t, "those from the other are gone", func() bool { return !strings.Contains(dial(t, nodes[0]).run("CLUSTER LINKS"), "from") })
	})
}

// TestIdleNodesRest: what nodes tell each other does not keep their loops awake, which would cost far more than the messages.
func TestIdleNodesRest(t *testing.T) {
	parallel(t)
	nodes := startCluster(t, 3, 0, quickFailover)
	eventually(t, "all loops rest", func() bool {
		for _, s := range nodes {
			for _, l := range s.loops {
				if !l.rests.Load() {
					return false
				}
			}
		}
		return true
	})
}

// TestAskUntilNewOwnerKnows: a new owner that lags behind the map sends clients back to the old one,
// which must not answer MOVED in turn.
func TestAskUntilNewOwnerKnows(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, nil)
		source, target, ids := dial(t, nodes[1]), dial(t, nodes[0]), idsOf(nodes)
		target.expect("CLUSTER SETSLOT 12182 IMPORTING "+ids[1], "OK")
		source.expect("CLUSTER SETSLOT 12182 MIGRATING "+ids[0], "OK")
		func() {
			nodes[0].viewing.Lock()
			defer nodes[0].viewing.Unlock()
			source.expect("CLUSTER SETSLOT 12182 NODE "+ids[0], "OK")
			time.Sleep(300 * time.Millisecond) // longer than ASK lasts in any case
			nodes[1].showMap()
			target.expect("GET foo", "-MOVED 12182 "+clientAddressOf(nodes[1]))
			source.expect("GET foo", "-ASK 12182 "+clientAddressOf(nodes[0]))
		}()
		eventually(t, "the source answers MOVED", func() bool { return strings.HasPrefix(source.run("GET foo"), "-MOVED 12182") })
		target.expect("EXISTS foo", "0")
	})
}

// TestMigrateToWrongNode: keys stay if the address leads to a server that would accept them, but is not
// the slot's target.
func TestMigrateToWrongNode(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, nil)
		foreign, standalone := startCluster(t, 1, 0, nil)[0], startServer(t, nil)
		_, target := nodes[0].member.Map()
		to := func(s *Server) string { return fmt.Sprintf("MIGRATE 127.0.0.1 %d foo 0 60000", s.config().Port) }
		dialogue{
			{"CL.THROTTLE foo 9 1 3600", "[0 10 9 -1 *]"},
			{"CLUSTER SETSLOT 12182 MIGRATING " + target, "OK"},
			{to(foreign), "-ERR The target is not the other end of the slot's move: wrong node at *"},
			{to(nodes[1]), "-ERR The target is not the other end of the slot's move: wrong node at *"},
			{to(standalone), "-ERR Target instance replied with error: ERR This instance has cluster support disabled"},
			{"CL.THROTTLE foo 9 1 3600", "[0 10 8 -1 *]"},
		}.run(t, dial(t, nodes[1]))
	})
}

// TestReplicaOfMovedMaster: a replica that can't reach its master's new address can still take over.
func TestReplicaOfMovedMaster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 1, 1, nil)
		eventually(t, "the replica has synced", func() bool { return nodes[1].reportToLeader().IsCopy })
		port := startServer(t, nil).config().Port
		dial(t, nodes[0]).expect(fmt.Sprint("CONFIG SET cluster-announce-port ", port), "OK")
		eventually(t, "it looks for the master there", func() bool { return nodes[1].status().link.Port == port })
		if !nodes[1].reportToLeader().IsCopy {
			t.Error("its keys no longer count")
		}
	})
}
