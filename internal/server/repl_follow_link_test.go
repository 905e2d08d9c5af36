package server

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// A wire leads from replicas to a master, and can be cut.
type wire struct {
	net.Listener
	mu     sync.Mutex
	master string // its address; "": connections are refused
	ends   []net.Conn
}

func newWire(t *testing.T, master string) *wire {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{Listener: listener, master: master}
	cleanUp(t, func() { listener.Close(); w.lead("") })
	go func() {
		for {
			replica, err := listener.Accept()
			if err != nil {
				return
			}
			w.connect(replica)
		}
	}()
	return w
}

func (w *wire) connect(replica net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	master, err := net.Dial("tcp", w.master)
	if err != nil {
		replica.Close()
		return
	}
	w.ends = append(w.ends, replica, master)
	for _, ends := range [][2]net.Conn{{replica, master}, {master, replica}} {
		go func() {
			_, _ = io.Copy(ends[0], ends[1]) // until the wire is cut
			ends[0].Close()
		}()
	}
}

// lead cuts all connections, and leads new ones to a master.
func (w *wire) lead(master string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.master = master
	for _, end := range w.ends {
		end.Close()
	}
	w.ends = nil
}

// keepChanging changes limiter keys of a master until stop is called, and returns how many changes there were.
func keepChanging(t *testing.T, address string) (stop func() int) {
	t.Helper()
	done, count := make(chan struct{}), make(chan int)
	c := dialTo(t, "tcp", address)
	go func() {
		random := rand.New(rand.NewPCG(1, 2))
		for n := 0; ; n++ {
			select {
			case <-done:
				count <- n
				return
			default:
			}
			key := fmt.Sprint("changing:", random.IntN(2000))
			switch random.IntN(100) {
			case 0:
				c.do("SELECT", strconv.Itoa(random.IntN(3)))
			case 1:
				c.do("FLUSHDB")
			case 2:
				c.do("SWAPDB", "0", "1")
			case 3, 4, 5, 6:
				c.do("DEL", key)
			default:
				_, words := tat(100 + random.IntN(1000))
				c.do(append([]string{"SET", key}, words...)...)
			}
		}
	}()
	var once sync.Once
	total := 0
	stop = func() int {
		once.Do(func() { close(done); total = <-count })
		return total
	}
	cleanUp(t, func() { stop() })
	return stop
}

// TestLinkIsCut: a replica whose link is cut in the middle of changes goes on where it was.
func TestLinkIsCut(t *testing.T) {
	parallel(t)
	redis := realredis.Start(t, "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb")
	wire := newWire(t, redis.Address)
	stop := keepChanging(t, redis.Address)
	s := startRealTimeServer(t, func(c *Config) { c.Shards = 2 })
	follows(t, s, wire.Addr().String())
	const cuts = 20
	for i := range cuts {
		time.Sleep(time.Duration(i) * time.Millisecond)
		wire.lead(redis.Address)
		eventually(t, "the link is cut", func() bool { return !s.status().link.IsUp() || dial(t, s).do("PING") == "PONG" })
		linkIsUp(t, s)
	}
	changes := stop()
	master, replica := dialTo(t, "tcp", redis.Address), dial(t, s)
	sameKeys(t, master, replica)
	full, partial := field(master, "stats", "sync_full"), field(master, "stats", "sync_partial_ok")
	if n, _ := strconv.Atoi(partial); full != "1" || n < cuts/2 {
		t.Errorf("during %d changes there were %s full syncs and %s partial ones", changes, full, partial)
	}
}

// TestMasterRestarts: with its old keys, then with none. The replica has what its master has, the second time
// only after an operator has said so.
func TestMasterRestarts(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	first := realredis.Start(t, "--repl-diskless-sync-delay", "0", "--dir", dir, "--save", "100 1")
	wire := newWire(t, first.Address)
	s := startServer(t, nil)
	follows(t, s, wire.Addr().String())
	master, replica := dialTo(t, "tcp", first.Address), dial(t, s)
	_, words := tat(500)
	master.do(append([]string{"SET", "k"}, words...)...)
	sameKeys(t, master, replica)
	master.send(encode("SHUTDOWN", "SAVE"))
	<-first.Ended
	eventually(t, "the link is down", func() bool { return field(replica, "replication", "master_link_status") == "down" })
	if got := replica.do("EXISTS", "k"); got != "1" {
		t.Error("the old keys are gone while the master is away")
	}
	if offset := field(replica, "replication", "slave_repl_offset"); offset == "0" || offset == "" {
		t.Errorf("Sentinel sees the offset %q", offset)
	}

	for _, again := range []struct {
		dir  string
		keys int
	}{{dir, 1}, {t.TempDir(), 0}} {
		redis := realredis.Start(t, "--repl-diskless-sync-delay", "0", "--dir", again.dir)
		wire.lead(redis.Address)
		master = dialTo(t, "tcp", redis.Address)
		if again.keys == 0 {
			eventually(t, "the replica holds out", s.status().link.HoldsOut)
			if got := replica.do("EXISTS", "k"); got != "1" {
				t.Error("an empty master has erased the old keys")
			}
			follows(t, s, wire.Addr().String())
		}
		eventually(t, "the link is up", func() bool {
			return field(replica, "replication", "master_replid") == field(master, "replication", "master_replid")
		})
		sameKeys(t, master, replica)
		if got := replica.do("DBSIZE"); got != strconv.Itoa(again.keys) {
			t.Errorf("%s keys are left of %d", got, again.keys)
		}
	}
}

// TestReplicaRestarts: with its snapshot it needs no copy of the keys, with its log it has them at once.
func TestReplicaRestarts(t *testing.T) {
	parallel(t)
	redis := realredis.Start(t, "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb")
	master := dialTo(t, "tcp", redis.Address)
	for _, appendOnly := range []bool{false, true} {
		dir := t.TempDir()
		configure := func(c *Config) {
			setAOF(c, appendOnly)
			c.Dir, c.ReplicaOf = dir, strings.Replace(redis.Address, ":", " ", 1)
		}
		stop := keepChanging(t, redis.Address)
		t.Run("", func(t *testing.T) {
			s := startRealTimeServer(t, configure)
			linkIsUp(t, s)
			time.Sleep(50 * time.Millisecond)
			if appendOnly {
				eventually(t, "there is a base", func() bool { return s.store.AOF().Stats().Rewrites > 1 })
			}
		})
		before := field(master, "stats", "sync_full")
		time.Sleep(50 * time.Millisecond)
		t.Run("", func(t *testing.T) {
			s := newServer(t, configure)
			serve(t, s)
			linkIsUp(t, s)
			stop()
			sameKeys(t, master, dial(t, s))
			if after := field(master, "stats", "sync_full"); !appendOnly && after != before {
				t.Errorf("%s full syncs became %s", before, after)
			}
		})
	}
}

// TestPromotion: a replica that becomes the master goes on where the old one was.
func TestPromotion(t *testing.T) {
	parallel(t)
	redis := realredis.Start(t, "--repl-diskless-sync-delay", "0")
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	stop := keepChanging(t, redis.Address)
	follows(t, s, redis.Address)
	stop()
	master, replica := dialTo(t, "tcp", redis.Address), dial(t, s)
	nanos, words := tat(1000)
	master.do(append([]string{"SET", "k"}, words...)...)
	sameKeys(t, master, replica)
	want, id, offset := allKeys(master), field(replica, "replication", "master_replid"), s.stream.Offset()

	replica.run("MULTI")
	replica.run("SLAVEOF NO ONE")
	replica.run("CONFIG GET replicaof")
	if got := replica.run("EXEC"); got != `[OK ["replicaof" ""]]` {
		t.Fatal(got)
	}
	master.run("FLUSHALL")
	if got := allKeys(replica); !maps.Equal(got, want) {
		t.Errorf("%d keys became %d", len(want), len(got))
	}
	if got := replica.run("ROLE"); !strings.HasPrefix(got, `["master" `) {
		t.Error(got)
	}
	previous, end := field(replica, "replication", "master_replid2"), field(replica, "replication", "second_repl_offset")
	if previous != id || end != strconv.FormatInt(offset+1, 10) || field(replica, "replication", "master_replid") == id {
		t.Errorf("the old history is %s up to %s, want %s up to %d", previous, end, id, offset+1)
	}
	replica.run("CL.THROTTLE k 2000 1 1")
	if got := replica.run("GET k"); got != fmt.Sprintf("%q", strconv.FormatInt(nanos+clock.NanosPerSecond, 10)) {
		t.Errorf("%d and one token are %s", nanos, got)
	}
}
