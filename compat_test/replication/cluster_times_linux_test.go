package replication_test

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

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// callEvery is how often clients call while a cluster's times are measured.
var callEvery = testenv.Size(5*time.Millisecond, time.Millisecond)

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

// BenchmarkUnservedAfterKill kills the master of a key without warning, again and again, and measures how long no node serves the key. Redis does
// the same beside it.
func BenchmarkUnservedAfterKill(b *testing.B) {
	clusters := []*killedCluster{
		{name: "cellserver", call: []any{"CL.THROTTLE", "k", 1000, 1000, 60}, start: func(folder string, port int) func() {
			return harness.StartNode(b, folder, port, quickFailover...).Kill
		}},
		{name: "Redis", call: []any{"SET", "k", 1}, start: func(folder string, port int) func() {
			server := startRedisNode(b, folder, port, quickFailover...)
			return func() {
				_ = syscall.Kill(server.PID, syscall.SIGKILL) // fails only where it has ended
				<-server.Ended
			}
		}},
	}
	for _, c := range clusters {
		c.create(b)
	}
	for b.Loop() {
		for range testenv.Size(1, 5) {
			for _, c := range clusters {
				c.killMaster(b)
			}
		}
	}
	testenv.Report(b, median(clusters[0].times).Seconds(), 2, "s-unserved")
	b.ReportMetric(median(clusters[1].times).Seconds(), "Redis-s-unserved")
}

func median(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

// startRedisNode is StartNode for Redis.
func startRedisNode(t testing.TB, folder string, port int, more ...string) *realredis.Server {
	t.Helper()
	return realredis.Start(t, slices.Concat([]string{"--dir", folder, "--port", fmt.Sprint(port), "--cluster-port", fmt.Sprint(testenv.FreePort(t)), "--save", "",
		"--cluster-enabled", "yes", "--repl-diskless-sync-delay", "0"}, more)...)
}

func (c *killedCluster) create(t testing.TB) {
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
	harness.Join(t, addresses, 1)
}

// server returns the node that serves the key, or nil.
func (c *killedCluster) server(t testing.TB) *killedNode {
	for i := range c.nodes {
		if n := &c.nodes[i]; n.end != nil && n.client.Do(t.Context(), c.call...).Err() == nil {
			return n
		}
	}
	return nil
}

// killMaster kills the key's master once it has a replica, and starts it again when another node serves the key.
func (c *killedCluster) killMaster(t testing.TB) {
	t.Helper()
	var master *killedNode
	harness.WaitFor(t, "the key's master has a replica", func() bool {
		master = c.server(t)
		return master != nil && strings.Contains(master.client.Info(t.Context(), "replication").Val(), "state=online")
	})
	began := time.Now()
	master.end()
	master.end = nil
	for c.server(t) == nil {
		if time.Since(began) > harness.Patience {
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
func callSteadily(t testing.TB, address string, keys []string) (client *redis.ClusterClient, stop func() []timedCall) {
	client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{address}, PoolSize: 1000, ReadTimeout: harness.Patience})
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
	testenv.SkipUnlessAll(t)
	// Not parallel: go-redis follows only a few redirects while a starved node catches up.
	failOverUnderLoad(t)
}

func BenchmarkPlannedFailover(b *testing.B) {
	for b.Loop() {
		times := failOverUnderLoad(b)
		b.Logf("%d calls during failovers: median %v, longest %v", len(times), median(times), slices.Max(times))
		testenv.Report(b, harness.Millis(p99(times)), 50, "ms-p99")
	}
}

// failOverUnderLoad returns the sorted times of the calls that began during a failover.
func failOverUnderLoad(t testing.TB) (times []time.Duration) {
	failovers := testenv.Size(2, 20)
	nodes := harness.CreateCluster(t, 6, 1)
	cluster, stop := callSteadily(t, nodes[0].Address, []string{"k"})
	var spans [][2]time.Time
	for range failovers {
		var replica *redis.Client
		harness.WaitFor(t, "there is a replica", func() bool {
			cluster.ReloadState(t.Context())
			var err error
			replica, err = cluster.SlaveForKey(t.Context(), "k")
			return err == nil && strings.Contains(replica.Info(t.Context(), "replication").Val(), "master_link_status:up")
		})
		began := time.Now()
		harness.WaitFor(t, "the failover is accepted", func() bool {
			err := replica.Do(t.Context(), "CLUSTER", "FAILOVER").Err()
			if err != nil && !strings.HasSuffix(err.Error(), "try again") { // the map has changed meanwhile
				t.Fatal(err)
			}
			return err == nil
		})
		harness.WaitFor(t, "the replica is the master", func() bool {
			return strings.Contains(replica.Info(t.Context(), "replication").Val(), "role:master")
		})
		spans = append(spans, [2]time.Time{began, time.Now()})
	}
	calls := stop()
	for _, s := range spans {
		times = append(times, timesOf(calls, s[0], s[1])...)
	}
	slices.Sort(times)
	return times
}

// TestCallsWhileSlotsMove: CLUSTER MIGRATION moves slots with many keys. All arrive, and no call on them fails.
func TestCallsWhileSlotsMove(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	moveUnderLoad(t, 0)
}

func BenchmarkCallsWhileSlotsMove(b *testing.B) {
	for b.Loop() {
		before, during := moveUnderLoad(b, testenv.Size(time.Second, 3*time.Second))
		b.Logf("p99 %v, before %v; longest %v, before %v", p99(during), p99(before), slices.Max(during), slices.Max(before))
		testenv.Report(b, float64(p99(during))/float64(p99(before)), 3, "p99-ratio")
	}
}

// moveUnderLoad returns the sorted times of the calls in a baseline period and during the move.
func moveUnderLoad(t testing.TB, baseline time.Duration) (before, during []time.Duration) {
	moving, keysPerSlot := 100, 100
	if harness.Heavy {
		moving, keysPerSlot = 1000, 1000
	}
	nodes := harness.CreateCluster(t, 3, 0)
	keys := fillSlots(t, harness.GoRedis(t, nodes[0], nil), moving, keysPerSlot)
	_, stop := callSteadily(t, nodes[2].Address, keys)
	start := time.Now()
	time.Sleep(baseline)
	began := time.Now()
	moveByJobs(t, nodes[:2], moving, 1)
	ended := time.Now()
	calls := stop()
	t.Logf("%d slots with %d keys moved in %v", moving, len(keys), ended.Sub(began))
	if arrived := harness.GoRedis(t, nodes[1], nil).DBSize(t.Context()).Val(); arrived != int64(len(keys)) {
		t.Errorf("%d of %d keys have arrived", arrived, len(keys))
	}
	return timesOf(calls, start, began), timesOf(calls, began, ended)
}

// fillSlots sets as many keys in each of the first slots.
func fillSlots(t testing.TB, client *redis.Client, slots, keysPerSlot int) (keys []string) {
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

// BenchmarkCostOfThreeMasters: a call should cost three masters about what it costs one that has all slots, though each gets fewer at a time. Redis does the
// same beside it.
func BenchmarkCostOfThreeMasters(b *testing.B) {
	for _, kind := range []struct {
		name  string
		start func() (pid int, address string)
		call  func(key int) []any
	}{
		{"cellserver", func() (int, string) {
			p := harness.StartNode(b, b.TempDir(), testenv.FreePort(b))
			return p.Command.Process.Pid, p.Address
		}, func(key int) []any { return []any{"CL.THROTTLE", key, 100, 1000, 60} }},
		{"Redis", func() (int, string) {
			port := testenv.FreePort(b)
			return startRedisNode(b, b.TempDir(), port).PID, fmt.Sprint("127.0.0.1:", port)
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
			b.Cleanup(func() { first.Close() })
			if nodes > 1 {
				harness.Join(b, addresses, 0)
			} else if err := first.ClusterAddSlotsRange(b.Context(), 0, slot.Count-1).Err(); err != nil {
				b.Fatal(err)
			}
			clients[i] = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses[:1]})
			b.Cleanup(func() { clients[i].Close() })
			harness.WaitFor(b, "the cluster answers", func() bool { return clients[i].Do(b.Context(), kind.call(1)...).Err() == nil })
		}
		b.Run(kind.name, func(b *testing.B) {
			for b.Loop() {
				testenv.Report(b, costRatio(b, clients, pids, kind.call), 1.15, "CPU-ratio")
			}
		})
	}
}

// costRatio returns what a call costs the second cluster, in processor time, by what it costs the first: the median of some rounds.
func costRatio(t testing.TB, clients [2]*redis.ClusterClient, pids [2][]int, call func(key int) []any) float64 {
	const calls, callers = 20_000, 50
	rounds := 3
	if harness.Heavy {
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
func processTimes(t testing.TB, pids []int) (total time.Duration) {
	for _, pid := range pids {
		total += harness.ProcessTime(t, pid)
	}
	return total
}

// BenchmarkFix measures how long redis-cli --cluster fix takes to spread unowned slots over three
// masters, beside Redis. With CELLSERVER_HEAVY=1 they are a third of all slots.
func BenchmarkFix(b *testing.B) {
	unowned := testenv.Size(100, 5461)
	var ours, theirs []time.Duration
	for b.Loop() {
		ours = append(ours, fixSlots(b, unowned, func(port int) { harness.StartNode(b, b.TempDir(), port) }))
		theirs = append(theirs, fixSlots(b, unowned, func(port int) { startRedisNode(b, b.TempDir(), port) }))
	}
	testenv.Report(b, median(ours).Seconds(), 60, "s")
	b.ReportMetric(median(theirs).Seconds(), "Redis-s")
}

// TestFixUnownedSlots: redis-cli --cluster fix gives every slot an owner.
func TestFixUnownedSlots(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	fixSlots(t, 30, func(port int) { harness.StartNode(t, t.TempDir(), port) })
}

// fixSlots creates a cluster, takes its first slots away, and returns how long it takes to fix that.
func fixSlots(t testing.TB, unowned int, start func(port int)) time.Duration {
	t.Helper()
	var addresses []string
	var clients []*redis.Client
	for range 3 {
		port := testenv.FreePort(t)
		start(port)
		address := fmt.Sprint("127.0.0.1:", port)
		client := redis.NewClient(&redis.Options{Addr: address, ReadTimeout: harness.Patience})
		defer client.Close()
		addresses, clients = append(addresses, address), append(clients, client)
	}
	harness.Join(t, addresses, 0)
	sees := func(client *redis.Client, assigned int) bool {
		return strings.Contains(client.ClusterInfo(t.Context()).Val(), fmt.Sprintf("cluster_slots_assigned:%d\r", assigned))
	}
	for _, client := range clients { // each Redis node has to be told
		harness.Eventually(t, "the slots have no owner", harness.Patience, func() bool {
			client.Do(t.Context(), "CLUSTER", "DELSLOTSRANGE", 0, unowned-1)
			return sees(client, 16384-unowned)
		})
	}
	began := time.Now()
	harness.ClusterCLI(t, "fix", addresses[0])
	took := time.Since(began)
	for _, client := range clients {
		harness.Eventually(t, "all slots have an owner", harness.Patience, func() bool { return sees(client, 16384) })
	}
	return took
}
