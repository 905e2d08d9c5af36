package server

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// address returns where clients and replicas reach a server.
func address(s *Server) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.config().Port)) }

// digest returns a number that depends on all keys and their TATs.
func digest(s *Server) (digest uint64) {
	s.shards.ExclusivelyAll(waitForShard, func() {
		for _, i := range s.shards.All() {
			e := s.shards.At(i).Engine()
			e.Advance(s.clock.Now()) // an idle shard would count the keys that have died since its last call
			digest ^= enginetest.Digest(e)
		}
	})
	return digest
}

// sameDigest compares all keys and their TATs, once a replica is exactly where its master is.
func sameDigest(t *testing.T, master, replica *Server) {
	t.Helper()
	eventually(t, "the replica is where its master is", func() bool {
		return replica.stream.History().ID == master.stream.History().ID && replica.stream.Offset() == master.stream.Offset()
	})
	if digest(replica) != digest(master) {
		t.Errorf("at the offset %d the replica has other keys than its master", master.stream.Offset())
		sameKeys(t, dial(t, master), dial(t, replica))
	}
}

// keepCalling makes all kinds of changes on several connections until stop is called.
func keepCalling(t *testing.T, s *Server, connections int) (stop func()) {
	t.Helper()
	done := make(chan struct{})
	var callers sync.WaitGroup
	for i := range connections {
		c, random := dial(t, s), rand.New(rand.NewPCG(uint64(i), 3))
		callers.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-done:
					return
				default:
				}
				key := func() string { return fmt.Sprint("k", random.IntN(5000)) }
				switch random.IntN(400) {
				case 0:
					c.do("SELECT", strconv.Itoa(random.IntN(3)))
				case 1:
					c.do("FLUSHDB")
				case 2:
					c.do("SWAPDB", "0", "1")
				case 3:
					c.do("FLUSHALL")
				case 4, 5, 6:
					c.do("MULTI")
					c.do("CL.THROTTLE", key(), "100", "1", "60")
					c.do("DEL", key(), key())
					c.do("EXEC")
				case 7, 8, 9:
					c.do("EVAL", "for i = 1, 5 do redis.call('CL.THROTTLE', KEYS[1] .. i, 10, 1, 60) end", "1", key())
				case 10, 11, 12, 13:
					c.do("RENAME", key(), key())
				case 14:
					c.do("CL.THROTTLE", key(), "1", "1000", "1") // dies at once
				default:
					c.send(strings.Repeat(encode("CL.THROTTLE", key(), "1000", "1", "60")+encode("CL.MTHROTTLE", key(), "9", "1", "60", "1", key(), "9", "1", "60", "1"), 8))
					for range 16 {
						c.reply()
					}
				}
			}
		})
	}
	var once sync.Once
	stop = func() {
		once.Do(func() { close(done) })
		callers.Wait()
		// The keys that die at once live for up to 2 ms. None may die between the digests of two servers.
		time.Sleep(3 * time.Millisecond)
	}
	cleanUp(t, stop)
	return stop
}

// TestReplicate has a chain of three servers, with different numbers of shards, while clients make all kinds of changes. The replicas come
// at different times, lose their connections, and have what the master has at each offset.
func TestReplicate(t *testing.T) {
	parallel(t)
	master := startRealTimeServer(t, func(c *Config) { c.Shards, c.ReplBacklogSize = 3, 64<<20 })
	stop := keepCalling(t, master, 3)
	wires := []*wire{newWire(t, address(master))}
	first := startRealTimeServer(t, func(c *Config) { c.Shards = 2 })
	wires = append(wires, newWire(t, address(first)))
	second := startRealTimeServer(t, nil)
	time.Sleep(50 * time.Millisecond)
	follows(t, first, wires[0].Addr().String())
	follows(t, second, wires[1].Addr().String())
	for i := range 10 {
		time.Sleep(time.Duration(10*i) * time.Millisecond)
		wires[i%2].lead(wires[i%2].master)
	}
	stop()
	sameDigest(t, master, first)
	sameDigest(t, master, second)
}

// TestRedisForgets: a Redis that follows a cellserver, or a replica of one, keeps dead keys until it is told to delete them. It is told of
// all, though the shards forget them by themselves.
func TestRedisForgets(t *testing.T) {
	parallel(t)
	master := startRealTimeServer(t, nil)
	between := startRealTimeServer(t, nil)
	follows(t, between, address(master))
	client := dial(t, master)
	live := func(keys int) {
		for i := range keys {
			client.run(fmt.Sprintf("CL.THROTTLE %d 5 10 1", i)) // dies after 0.1 s
		}
		client.run("CL.THROTTLE stays 5 1 100")
	}
	live(100)
	if master.stream.TellsReclaimed() {
		t.Error("the master tells of dead keys though its replica needs no word of them")
	}
	for _, leader := range []*Server{between, master} {
		host, port, _ := net.SplitHostPort(address(leader))
		redis := dialTo(t, "tcp", realredis.Start(t, "--replicaof", host+" "+port, "--save", "").Address)
		live(1000)
		caughtUp(t, dial(t, leader), redis)
		eventually(t, "the Redis has forgotten the dead keys", func() bool { return redis.run("DBSIZE") == "1" })
	}
}

// TestRandomLayouts gives five servers one random layout after the other, as Redis's test psync2 does, with links that are cut while the
// master's keys change. All have the same keys in the end, and hardly ever is a copy needed: ids and offsets agree whoever leads.
func TestRandomLayouts(t *testing.T) {
	parallel(t)
	layouts := testenv.Sizes(5, 20, 40)
	random := rand.New(rand.NewPCG(5, 14))
	servers := make([]*Server, 5)
	for i := range servers {
		servers[i] = startRealTimeServer(t, func(c *Config) { c.Shards, c.ReplBacklogSize = 1+i%3, 64<<20 })
	}
	for range layouts {
		clients := make([]*client, len(servers))
		for i, s := range servers {
			clients[i] = dial(t, s)
		}
		order := random.Perm(len(servers))
		master := servers[order[0]]
		if got := clients[order[0]].do("REPLICAOF", "NO", "ONE"); got != "OK" {
			t.Fatal(got)
		}
		stop := keepCalling(t, master, 1)
		for n, i := range order[1:] {
			host, port, _ := net.SplitHostPort(address(servers[order[random.IntN(n+1)]]))
			if got := clients[i].do("REPLICAOF", host, port); !strings.HasPrefix(got, "OK") {
				t.Fatal(got)
			}
		}
		for range random.IntN(4) {
			time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
			clients[random.IntN(len(clients))].do("CLIENT", "KILL", "TYPE", []string{"master", "replica"}[random.IntN(2)])
		}
		stop()
		for _, i := range order[1:] {
			sameDigest(t, master, servers[i])
		}
		if t.Failed() {
			t.FailNow()
		}
	}
	var copies int64
	for _, s := range servers {
		copies += s.replicas.copies.Load()
	}
	if most := int64(len(servers) - 1 + layouts/10); copies > most {
		t.Errorf("%d copies for %d layouts, at most %d are needed", copies, layouts, most)
	}
}

// TestMixedChain has a Redis between two cellservers, and another behind them. What a Redis passes on is the master's stream, byte by byte.
func TestMixedChain(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	master, third := startRealTimeServer(t, nil), startRealTimeServer(t, nil)
	stop := keepCalling(t, master, 2)
	behind := func(leader string) string {
		host, port, _ := net.SplitHostPort(leader)
		return realredis.Start(t, "--replicaof", host+" "+port, "--save", "", "--repl-diskless-sync-delay", "0").Address
	}
	second := behind(address(master))
	follows(t, third, second)
	last := dialTo(t, "tcp", behind(address(third)))
	time.Sleep(200 * time.Millisecond)
	stop()
	sameDigest(t, master, third)
	sameKeys(t, dial(t, third), last)
	sameKeys(t, dial(t, master), dialTo(t, "tcp", second))
}
