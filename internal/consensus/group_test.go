package consensus

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// TestGetTogether does what redis-cli --cluster create does: slots first, then all meet the first node.
func TestGetTogether(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a, b, c := n.open("a"), n.open("b"), n.open("c")
		for i, m := range []*Member{a, b, c} {
			letter := string(rune('a' + i))
			for _, each := range []*cluster.Change{addSlots(letter, i*10, i*10+9), {Action: cluster.SetEpoch, Epoch: uint64(i + 1)}} {
				change(t, m, each)
			}
		}
		for _, m := range []*Member{b, c, b} { // twice does no harm
			if err := m.Meet("ha", 1); err != nil {
				t.Fatal(err)
			}
		}
		const together = "a[{0 9}] b[{10 19}] c[{20 29}]"
		expect(t, together, a, b, c)
		eventually(t, "abc", func() string { return voters(c) })
		change(t, c, addSlots("c", 100, 109))
		if got := describe(c); got != "a[{0 9}] b[{10 19}] c[{20 29} {100 109}]" {
			t.Errorf("c does not have its own change: %s", got)
		}
		if err := b.Change(addSlots("b", 100, 109)); err == nil || err.Error() != "ERR Slot 100 is already busy" {
			t.Error(err)
		}
	})
}

// TestEndedGroup: whoever asks a group that has ended gets an answer, although raft gives none. Otherwise the server would wait for ever for the
// links of other nodes to end.
func TestEndedGroup(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		g := n.start("ab")[0].group.Load()
		n.stop("a")
		for range 50 { // raft picks at random whether it refuses or says nothing
			if g.isConfirmed(g.raft.CurrentTerm(), 0) {
				t.Error("it leads")
			}
		}
	})
}

// TestEndedGroupLeavesNoGoroutine: raft takes a request that it will never answer. A goroutine that still waited for the
// answer would make inFakeTime panic.
func TestEndedGroupLeavesNoGoroutine(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		g := n.start("ab")[0].group.Load()
		n.stop("a")
		successor := raft.ServerID(idOf("b"))
		for range 50 { // raft picks at random whether it refuses or says nothing
			transfer := g.raft.LeadershipTransferToServer(successor, raft.ServerAddress(successor))
			if err := g.result(transfer); err != raft.ErrRaftShutdown {
				t.Fatalf("a transfer of the leadership returns %v, want %v", err, raft.ErrRaftShutdown)
			}
		}
	})
}

// TestLeaderIsLost: the others go on without any node, the leader included, and that finds its place again; a minority can't change anything.
func TestLeaderIsLost(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abc")
		for _, m := range members[:3] {
			eventually(t, "abc", func() string { return voters(m) })
		}
		n.stop("a")
		b, c := members[1], members[2]
		change(t, b, addSlots("b", 1, 1))
		expect(t, "a[] b[{1 1}] c[]", b, c)
		a := n.open("a")
		expect(t, "a[] b[{1 1}] c[]", a)
		change(t, a, addSlots("a", 2, 2))
		n.setCut("a", true)
		n.setCut("b", true)
		if err := c.Change(addSlots("c", 3, 3)); err == nil || !strings.HasPrefix(err.Error(), "ERR") {
			t.Errorf("a minority has changed the map: %v", err)
		}
		n.setCut("a", false)
		n.setCut("b", false)
		change(t, c, addSlots("c", 4, 4))
	})
}

// TestForgetAndReset does what redis-cli --cluster del-node does: the others forget the node, then it is reset, and may come back.
func TestForgetAndReset(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abcd")
		a, d := members[0], members[3]
		for _, m := range members[:3] {
			_, by := m.Map()
			change(t, m, &cluster.Change{Action: cluster.Forget, By: by, Node: idOf("d")})
		}
		expect(t, "a[] b[] c[]", members[:3]...)
		if err := d.Reset(false); err != nil {
			t.Fatal(err)
		}
		expect(t, "d[]", d)
		if err := d.Meet("hb", 2); err != nil {
			t.Fatal(err)
		}
		expect(t, "a[] b[] c[] d[]", members...)
		if err := a.Reset(true); err != nil { // it may lead
			t.Fatal(err)
		}
		expect(t, "A[]", a)
		expect(t, "b[] c[] d[]", members[1:]...)
		eventually(t, "bcd", func() string { return voters(d) })
	})
}

// TestDeadNodeIsForgotten: the group does not count on its vote any more. The others go on, even if they are only two.
func TestDeadNodeIsForgotten(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abc")
		for _, m := range members {
			eventually(t, "abc", func() string { return voters(m) })
		}
		n.stop("c")
		a, b := members[0], members[1]
		change(t, a, &cluster.Change{Action: cluster.Forget, By: idOf("a"), Node: idOf("c")})
		expect(t, "a[] b[]", a, b)
		change(t, b, addSlots("b", 1, 1))
		expect(t, "a[] b[{1 1}]", a, b)
	})
}

// TestInvitation: a node in a cluster that is told to meet one which is alone has it join.
func TestInvitation(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("ab")
		c, d := n.open("c"), n.open("d")
		if err := members[1].Meet("hc", 3); err != nil {
			t.Fatal(err)
		}
		expect(t, "a[] b[] c[]", c, members[0])
		e := n.open("e")
		if err := e.Meet("hd", 4); err != nil {
			t.Fatal(err)
		}
		if err := d.Meet("ha", 1); err == nil || !strings.HasPrefix(err.Error(), "ERR Both nodes are in a cluster") {
			t.Error(err)
		}
		if err := d.Meet("hx", 9); err == nil || !strings.HasPrefix(err.Error(), "ERR The node at hx:9 can't be reached") {
			t.Error(err)
		}
		if err := d.Meet("hd", 4); err == nil || err.Error() != "ERR I can't meet myself" {
			t.Error(err)
		}
	})
}

// TestAddressChanges: a node that comes back elsewhere is found there, even if the others have no majority without it.
func TestAddressChanges(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abc")
		for _, m := range members {
			eventually(t, "abc", func() string { return voters(m) })
		}
		n.stop("b")
		change(t, members[0], addSlots("a", 1, 1)) // b lacks this, so it can't lead
		n.stop("c")
		members[1].options.Self.Host = "hx"
		b, err := Open(members[1].options)
		if err != nil {
			t.Fatal(err)
		}
		n.mu.Lock()
		n.members[2] = b
		n.mu.Unlock()
		for _, m := range []*Member{members[0], b} {
			eventually(t, "hx", func() string {
				known, _ := m.Map()
				return known.Node(idOf("b")).Host
			})
		}
	})
}

// TestPublish: all other nodes hear a message, once and in order.
func TestPublish(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience // a node that seems to have failed gets no messages
		members := n.start("abc")
		expect(t, "a[] b[] c[]", members...)
		for _, payload := range []string{"1", "2", "3"} {
			if err := members[1].Publish(&Message{Channel: []byte("c"), Payload: []byte(payload)}); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "6 messages", func() string { return fmt.Sprint(len(n.heard), " messages") })
		heard := ""
		for range 6 {
			heard += <-n.heard + " "
		}
		if heard != "a1 c1 a2 c2 a3 c3 " {
			t.Error(heard)
		}
	})
}

// TestAddressIsFound: a node that does not know its own address finds out from where it reaches others.
func TestAddressIsFound(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abc")
		n.stop("b")
		moved := members[1].options
		moved.Self.Host = ""
		dial := moved.Dial
		moved.Dial = func(ctx context.Context, to *cluster.Node) (net.Conn, error) {
			conn, err := dial(ctx, to)
			return connFrom{conn}, err
		}
		b, err := Open(moved)
		if err != nil {
			t.Fatal(err)
		}
		n.mu.Lock()
		n.members[2] = b
		n.mu.Unlock()
		eventually(t, "10.0.0.7", func() string {
			known, _ := members[0].Map()
			return known.Node(idOf("b")).Host
		})
	})
}

// connFrom is a connection from 10.0.0.7.
type connFrom struct{ net.Conn }

func (connFrom) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 7), Port: 1} }

// TestNewcomerGetsSnapshot: a node that joins when the log no longer has its beginning gets the map as a whole.
func TestNewcomerGetsSnapshot(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.start("abc")
		change(t, members[0], addSlots("a", 0, 9))
		for _, m := range members {
			log := m.group.Load().raft
			config := log.ReloadableConfig()
			config.TrailingLogs = 1
			if err := log.ReloadConfig(config); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the snapshot is taken", func() string {
				change(t, m, &cluster.Change{Action: cluster.Resume}) // for raft takes none right after a change of the group
				if err := log.Snapshot().Error(); err != nil {
					return err.Error()
				}
				return "the snapshot is taken"
			})
		}
		d := n.open("d")
		if err := d.Meet("hb", 2); err != nil {
			t.Fatal(err)
		}
		expect(t, "a[{0 9}] b[] c[] d[]", d)
		n.stop("c")
		c := n.open("c") // from its own snapshot
		change(t, c, addSlots("c", 20, 20))
		expect(t, "a[{0 9}] b[] c[{20 20}] d[]", c, d)
	})
}

// TestOutdated: a change that another leader has wanted was not made, and whoever has asked for it may ask again.
func TestOutdated(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		a := newNetwork(t).start("ab")[0]
		eventually(t, errNoLeader.Error(), func() string {
			_, err := a.group.Load().apply(&cluster.Change{Action: cluster.Fail, Node: idOf("b"), Term: 1 << 40})
			return fmt.Sprint(err)
		})
	})
}
