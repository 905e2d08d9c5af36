package consensus

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// TestStepDownWithStalePools: restarts leave closed connections in raft's pools. A successor is elected
// at the first attempt all the same.
func TestStepDownWithStalePools(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = 3 * time.Second
		members := n.startVoters("abc", 3)
		awaitLeases(t, members...)
		for range 3 {
			for _, m := range members {
				fillPools(m, members)
			}
			for _, m := range members {
				n.setCut(letterOf(m), false) // closes its connections
			}
			leader, others := leaderOf(t, members)
			began := time.Now()
			if !leader.StepDown(t.Context()) || time.Since(began) >= electionAfter(n.timeout) {
				t.Fatalf("the handover has failed, or has taken %v", time.Since(began))
			}
			expectLeasesFor(t, 2*n.timeout, others...)
		}
	})
}

// fillPools has a member call the others several times at once, with a request that they ignore.
func fillPools(m *Member, members []*Member) {
	var calls sync.WaitGroup
	for _, other := range members {
		for i := 0; i < 8 && other != m; i++ {
			calls.Go(func() {
				id := idOf(letterOf(other))
				q := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
				_ = m.group.Load().transport.RequestPreVote(raft.ServerID(id), raft.ServerAddress(id), q, new(raft.RequestPreVoteResponse))
			})
		}
	}
	calls.Wait()
}

// TestDialFindsNewAddress: a dial that hangs at a node's old address tries the new one once it is known.
func TestDialFindsNewAddress(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.drops = true
		a := n.startVoters("ab", 1)[0]
		old := *a.find(idOf("b"))
		n.stop("b")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		dialed := make(chan error)
		go func() {
			l, err := a.dialLink(ctx, &old)
			if err == nil {
				l.Close()
			}
			dialed <- err
		}()
		time.Sleep(time.Second)
		n.openWith("b", func(o *Options) { o.Self = cluster.Node{Host: "elsewhere", Port: o.Self.Port} })
		if err := <-dialed; err != nil {
			t.Error(err)
		}
	})
}

// crashFounder leaves the file of member a as it is just before a opens a new cluster's log. It
// returns the Raft directory.
func (n *network) crashFounder() (folder string) {
	a := n.open("a")
	change(n.t, a, addSlots("a", 0, 9))
	r := a.current.Load()
	if err := a.learn(&record{ID: r.ID, Joined: true, Founds: true, Map: r.Map, Cluster: "new"}); err != nil {
		n.t.Fatal(err)
	}
	n.stop("a")
	return a.folder()
}

// TestFounderCrashedInBootstrap: raft has written the first term, but not the list of voters.
func TestFounderCrashedInBootstrap(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		folder := n.crashFounder()
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		store, err := openStore(folder)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(store.SetUint64([]byte("CurrentTerm"), 1), store.Close()); err != nil {
			t.Fatal(err)
		}
		expect(t, "a[{0 9}] b[]", n.start("ab")...)
	})
}

// TestJoinAfterFounderCrashed: the founder has crashed before its log had the first entry. Nodes that
// ask to join at its next start are added after that entry, or their cluster would lack the founder.
func TestJoinAfterFounderCrashed(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.crashFounder()
		opened := make(chan *Member, 1)
		a := n.openWith("a", func(o *Options) {
			o.Log = func(line string) {
				if strings.HasPrefix(line, "this node leads") && len(opened) > 0 { // the first entry comes next
					joins := &cluster.Node{ID: idOf("b"), Host: "hb", Port: portOf("b")}
					_, _ = (<-opened).group.Load().apply(&cluster.Change{Action: cluster.Join, Joins: joins})
				}
			}
		})
		opened <- a
		b := n.open("b")
		if err := b.Meet("ha", portOf("a")); err != nil {
			t.Fatal(err)
		}
		expect(t, "a[{0 9}] b[]", a, b)
	})
}

// TestStepDownTogether: two nodes that both stop do not pass the leadership back and forth for ever.
func TestStepDownTogether(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		members := newNetwork(t).startVoters("ab", 1)
		awaitLeases(t, members...)
		leader, others := leaderOf(t, members)
		ctx, cancel := context.WithCancel(t.Context())
		g, returns := others[0].group.Load(), 0
		g.steppingDown.Add(1)
		var other sync.WaitGroup
		other.Go(func() {
			defer cancel()
			for ; ctx.Err() == nil && returns < 10; time.Sleep(time.Millisecond) {
				if g.raft.State() == raft.Leader && g.transferTo(ctx, raft.ServerID(idOf(letterOf(leader)))) == nil {
					returns++
				}
			}
		})
		leader.StepDown(ctx)
		cancel()
		if other.Wait(); returns == 10 {
			t.Error("it does not give up")
		}
	})
}
