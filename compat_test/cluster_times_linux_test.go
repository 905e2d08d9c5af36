package compat_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
)

const (
	// callEvery is how often clients call while a cluster's times are measured.
	callEvery = time.Millisecond
	// slowCalls is the greatest p99 of calls: what a failover takes that nobody has planned. docs/PERFORMANCE.md has stricter aims, which CI
	// can't test while other packages' tests run.
	slowCalls = time.Second
)

// A killedCluster is three masters with a replica each, of one kind of server.
type killedCluster struct {
	name  string
	call  []any                                      // on a key
	start func(folder string, port int) (end func()) // starts a node, which end kills
	nodes []killedNode
	times []time.Duration // from each kill of the key's master until a node serves the key
}

type killedNode struct {
	folder string
	port   int
	end    func() // nil while it is dead
	client *redis.Client
}

// TestUnservedAfterKill kills the master of a key without warning, again and again, and measures how long no node serves the key. Redis does
// the same beside it.
func TestUnservedAfterKill(t *testing.T) {
	kills := 2
	if heavy {
		kills = 5
	}
	clusters := []*killedCluster{
		{name: "cellserver", call: []any{"CL.THROTTLE", "k", 1000, 1000, 60}, start: func(folder string, port int) func() {
			return startNode(t, folder, port).kill
		}},
		{name: "Redis", call: []any{"SET", "k", 1}, start: func(folder string, port int) func() {
			server := startRedisNode(t, folder, port)
			return func() {
				_ = syscall.Kill(server.PID, syscall.SIGKILL) // fails only where it has ended
				<-server.Ended
			}
		}},
	}
	for _, c := range clusters {
		c.create(t)
	}
	for range kills {
		for _, c := range clusters {
			c.killMaster(t)
		}
	}
	for _, c := range clusters {
		slices.Sort(c.times)
		t.Logf("%s: median %v, %v", c.name, c.times[kills/2], c.times)
	}
	if median := clusters[0].times[kills/2]; heavy && median > 2*time.Second {
		t.Errorf("no node serves the key for %v", median)
	}
}

// startRedisNode is startNode for Redis.
func startRedisNode(t *testing.T, folder string, port int, more ...string) *realredis.Server {
	t.Helper()
	return realredis.Start(t, slices.Concat([]string{"--dir", folder, "--port", fmt.Sprint(port), "--cluster-port", fmt.Sprint(testenv.FreePort(t)), "--save", "",
		"--cluster-enabled", "yes", "--cluster-node-timeout", fmt.Sprint(clusterTimeout), "--repl-diskless-sync-delay", "0"}, more)...)
}

func (c *killedCluster) create(t *testing.T) {
	t.Helper()
	var addresses []string
	for range 6 {
		n := killedNode{folder: t.TempDir(), port: testenv.FreePort(t)}
		address := fmt.Sprint("127.0.0.1:", n.port)
		n.end = c.start(n.folder, n.port)
		n.client = redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DialerRetries: 1})
		t.Cleanup(func() { n.client.Close() })
		c.nodes, addresses = append(c.nodes, n), append(addresses, address)
	}
	join(t, addresses, 1)
}

// server returns the node that serves the key, or nil.
func (c *killedCluster) server(t *testing.T) *killedNode {
	for i := range c.nodes {
		if n := &c.nodes[i]; n.end != nil && n.client.Do(t.Context(), c.call...).Err() == nil {
			return n
		}
	}
	return nil
}

// killMaster kills the key's master once it has a replica, and starts it again when another node serves the key.
func (c *killedCluster) killMaster(t *testing.T) {
	t.Helper()
	var master *killedNode
	waitFor(t, "the key's master has a replica", func() bool {
		master = c.server(t)
		return master != nil && strings.Contains(master.client.Info(t.Context(), "replication").Val(), "state=online")
	})
	began := time.Now()
	master.end()
	master.end = nil
	for c.server(t) == nil {
		if time.Since(began) > patience {
			t.Fatalf("%s: no node takes over", c.name)
		}
		time.Sleep(callEvery)
	}
	c.times = append(c.times, time.Since(began))
	master.end = c.start(master.folder, master.port)
}

// A timedCall is a call that a client made at a time, and how long it took.
type timedCall struct {
	began time.Time
	took  time.Duration
}

// callSteadily has a cluster's client throttle random keys at a steady pace, however long earlier calls take, until stop is called. No call may
// fail.
func callSteadily(t *testing.T, address string, keys []string) (client *redis.ClusterClient, stop func() []timedCall) {
	client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{address}, PoolSize: 1000})
	t.Cleanup(func() { client.Close() })
	var stopped atomic.Bool
	var calling sync.WaitGroup
	var mu sync.Mutex
	var calls []timedCall
	call := func() {
		began := time.Now()
		err := client.Do(t.Context(), "CL.THROTTLE", keys[rand.IntN(len(keys))], 1_000_000, 1, 1).Err()
		took := time.Since(began)
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, timedCall{began, took})
		if err != nil {
			t.Errorf("after %v: %v", took, err)
		}
	}
	calling.Go(func() {
		for due := time.Now(); !stopped.Load(); due = due.Add(callEvery) {
			time.Sleep(time.Until(due))
			calling.Go(call)
		}
	})
	stop = func() []timedCall {
		stopped.Store(true)
		calling.Wait()
		return calls
	}
	t.Cleanup(func() { stop() })
	return client, stop
}

// timesOf returns, sorted, how long the calls took that began between two times.
func timesOf(calls []timedCall, from, to time.Time) (times []time.Duration) {
	for _, c := range calls {
		if c.began.After(from) && c.began.Before(to) {
			times = append(times, c.took)
		}
	}
	slices.Sort(times)
	return times
}

func p99(sorted []time.Duration) time.Duration { return sorted[len(sorted)*99/100] }

// TestPlannedFailover: while CLUSTER FAILOVER has a replica take over, calls of its master's keys wait a moment, and none fails.
func TestPlannedFailover(t *testing.T) {
	failovers := 2
	if heavy {
		failovers = 20
	}
	nodes := createCluster(t, 6, 1)
	cluster, stop := callSteadily(t, nodes[0].address, []string{"k"})
	var spans [][2]time.Time
	for range failovers {
		var replica *redis.Client
		waitFor(t, "there is a replica", func() bool {
			cluster.ReloadState(t.Context())
			var err error
			replica, err = cluster.SlaveForKey(t.Context(), "k")
			return err == nil && strings.Contains(replica.Info(t.Context(), "replication").Val(), "master_link_status:up")
		})
		began := time.Now()
		if err := replica.Do(t.Context(), "CLUSTER", "FAILOVER").Err(); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the replica is the master", func() bool {
			return strings.Contains(replica.Info(t.Context(), "replication").Val(), "role:master")
		})
		spans = append(spans, [2]time.Time{began, time.Now()})
	}
	calls := stop()
	var times []time.Duration
	for _, s := range spans {
		times = append(times, timesOf(calls, s[0], s[1])...)
	}
	slices.Sort(times)
	t.Logf("%d calls during %d failovers: median %v, p99 %v, longest %v", len(times), failovers, times[len(times)/2], p99(times), times[len(times)-1])
	if heavy && p99(times) > slowCalls {
		t.Error("calls take too long")
	}
}

// TestCallsWhileSlotsMove: CLUSTER MIGRATESLOTS moves slots with many keys, and no call on these fails or takes long.
func TestCallsWhileSlotsMove(t *testing.T) {
	moving, keysPerSlot := 100, 100
	if heavy {
		moving, keysPerSlot = 1000, 1000
	}
	nodes := createCluster(t, 3, 0)
	keys := fillSlots(t, goRedis(t, nodes[0], nil), moving, keysPerSlot)
	_, stop := callSteadily(t, nodes[2].address, keys)
	start := time.Now()
	time.Sleep(3 * time.Second) // of calls to compare with
	began := time.Now()
	moveByJobs(t, nodes[:2], moving, 1)
	ended := time.Now()
	calls := stop()
	before, during := timesOf(calls, start, began), timesOf(calls, began, ended)
	t.Logf("%d slots with %d keys moved in %v; p99 of calls %v, before %v; longest %v, before %v", moving, len(keys), ended.Sub(began),
		p99(during), p99(before), during[len(during)-1], before[len(before)-1])
	if heavy && p99(during) > slowCalls {
		t.Error("calls take too long")
	}
}

// fillSlots sets as many keys in each of the first slots.
func fillSlots(t *testing.T, client *redis.Client, slots, keysPerSlot int) (keys []string) {
	t.Helper()
	tat := time.Now().Add(time.Hour)
	filled := map[int]bool{}
	for i := 0; len(filled) < slots; i++ {
		tag := fmt.Sprintf("{%d}", i)
		at := slot.Of([]byte(tag))
		if at >= slots || filled[at] {
			continue
		}
		filled[at] = true
		_, err := client.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for k := range keysPerSlot {
				keys = append(keys, fmt.Sprint(tag, k))
				p.Do(t.Context(), "SET", keys[len(keys)-1], tat.UnixNano(), "PXAT", tat.UnixMilli()+1)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return keys
}

// TestCostOfThreeMasters: a call costs three masters about what it costs one that has all slots, though each gets fewer at a time. Redis does the
// same beside it.
func TestCostOfThreeMasters(t *testing.T) {
	const most = 2
	asByDefault := []string{"--cluster-node-timeout", "15000"} // with less, they tell each other more often that they are there
	for _, kind := range []struct {
		name  string
		start func() (pid int, address string)
		call  func(key int) []any
	}{
		{"cellserver", func() (int, string) {
			p := startNode(t, t.TempDir(), testenv.FreePort(t), asByDefault...)
			return p.command.Process.Pid, p.address
		}, func(key int) []any { return []any{"CL.THROTTLE", key, 100, 1000, 60} }},
		{"Redis", func() (int, string) {
			port := testenv.FreePort(t)
			return startRedisNode(t, t.TempDir(), port, asByDefault...).PID, fmt.Sprint("127.0.0.1:", port)
		}, func(key int) []any { return []any{"SET", key, 1, "EX", 60} }},
	} {
		var pids [2][]int
		var clients [2]*redis.ClusterClient
		for i, nodes := range []int{1, 3} {
			var addresses []string
			for range nodes {
				pid, address := kind.start()
				pids[i], addresses = append(pids[i], pid), append(addresses, address)
			}
			first := redis.NewClient(&redis.Options{Addr: addresses[0]})
			t.Cleanup(func() { first.Close() })
			if nodes > 1 {
				join(t, addresses, 0)
			} else if err := first.ClusterAddSlotsRange(t.Context(), 0, slot.Count-1).Err(); err != nil {
				t.Fatal(err)
			}
			clients[i] = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses[:1]})
			t.Cleanup(func() { clients[i].Close() })
			waitFor(t, "the cluster answers", func() bool { return clients[i].Do(t.Context(), kind.call(1)...).Err() == nil })
		}
		ratio := costRatio(t, clients, pids, kind.call)
		if kind.name == "cellserver" && ratio > most {
			t.Errorf("more than %d times as much", most)
		}
		t.Logf("%s: median ratio %.2f", kind.name, ratio)
	}
}

// costRatio returns what a call costs the second cluster, in processor time, by what it costs the first: the median of some rounds.
func costRatio(t *testing.T, clients [2]*redis.ClusterClient, pids [2][]int, call func(key int) []any) float64 {
	const calls, callers = 20_000, 50
	rounds := 3
	if heavy {
		rounds = 15
	}
	var ratios []float64
	for range rounds {
		var cost [2]time.Duration
		for i, client := range clients {
			before := processTimes(t, pids[i])
			var calling sync.WaitGroup
			for range callers {
				calling.Go(func() {
					for range calls / callers {
						if err := client.Do(t.Context(), call(rand.IntN(100_000))...).Err(); err != nil {
							t.Error(err)
						}
					}
				})
			}
			calling.Wait()
			cost[i] = (processTimes(t, pids[i]) - before) / calls
		}
		ratios = append(ratios, float64(cost[1])/float64(cost[0]))
	}
	slices.Sort(ratios)
	t.Logf("from %.2f to %.2f, in half of %d rounds", ratios[rounds/4], ratios[rounds*3/4], rounds)
	return ratios[rounds/2]
}

// processTimes returns the processor time of all.
func processTimes(t *testing.T, pids []int) (total time.Duration) {
	for _, pid := range pids {
		total += processTime(t, pid)
	}
	return total
}
