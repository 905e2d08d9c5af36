package consensus

import (
	"errors"
	"net"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

func addressOf(letter string) cluster.Node {
	return cluster.Node{ID: idOf(letter), Host: "h" + letter, Port: portOf(letter)}
}

// TestNodesFindEachOther restarts all nodes on other addresses.
func TestNodesFindEachOther(t *testing.T) {
	t.Parallel()
	next := map[string]string{"a": "b", "b": "c", "c": "a"}
	for name, row := range map[string]struct {
		move         func(letter string, at *cluster.Node)
		named, meets bool
	}{
		"rotated":  {move: func(letter string, at *cluster.Node) { *at = addressOf(next[letter]) }},
		"hostname": {move: func(_ string, at *cluster.Node) { at.Host += "2" }, named: true},
		"meet":     {move: func(_ string, at *cluster.Node) { at.Host += "2" }, meets: true},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				n := newNetwork(t)
				n.drops = true
				members := n.startVoters("abc", 3)
				addresses := map[string]cluster.Node{}
				awaitAddresses := func() {
					for _, m := range members {
						for letter, at := range addresses {
							await(t, "the map has the address", func() bool { return m.find(idOf(letter)).IsAt(&at) })
						}
					}
				}
				for _, m := range members {
					at := addressOf(letterOf(m))
					if row.named {
						at.Hostname = "name-" + letterOf(m)
					}
					if addresses[letterOf(m)] = at; m.Announce(at) != nil {
						t.Fatal("the address is refused")
					}
				}
				awaitAddresses()
				for letter, at := range addresses {
					n.stop(letter)
					row.move(letter, &at)
					addresses[letter] = at
				}
				for i, m := range members {
					members[i] = n.openWith(letterOf(m), func(o *Options) { o.Self = addresses[letterOf(m)] })
				}
				if row.meets {
					if err := errors.Join(members[0].Meet("hb2", 2), members[0].Meet("hc2", 3)); err != nil {
						t.Fatal(err)
					}
				}
				awaitLeases(t, members...)
				awaitAddresses()
			})
		})
	}
}

// TestWrongNode: no kind of connection is made to another node at the address, nor to the right node
// once it is alone or in another cluster.
func TestWrongNode(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abcd", 3)
		a, d := members[0], members[3]
		expectRefused := func(at cluster.Node) {
			t.Helper()
			if _, _, err := a.openChecked(t.Context(), &at); !errors.Is(err, ErrWrongNode) {
				t.Errorf("openChecked: %v", err)
			}
			if _, err := a.Connect(t.Context(), &at, nil); !errors.Is(err, ErrWrongNode) {
				t.Errorf("Connect: %v", err)
			}
			// The other end checks too.
			l, _, err := a.handshake(t.Context(), &at)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := l.ask(t.Context(), &request{Hello: true, From: a.greeting(l, at.ID), Raft: true}); err != nil || got.err() == nil {
				t.Fatalf("the wrong node answers a request for Raft with %+v, %v", got, err)
			}
			if _, err := l.ask(t.Context(), &request{Message: &Message{}}); err == nil || len(n.heard) > 0 {
				t.Error("the wrong node takes a message")
			}
		}
		expectRefused(cluster.Node{ID: idOf("b"), Host: "hc", Port: 3})
		expectRefused(cluster.Node{ID: idOf("b"), Host: "ha", Port: 1})
		await(t, "d is reset", func() bool { return d.Reset(false) == nil })
		expectRefused(addressOf("d"))
		n.open("e")
		if err := d.Meet("he", 5); err != nil {
			t.Fatal(err)
		}
		expectRefused(addressOf("d"))
	})
}

// TestConnectNoticesReplacement: the node is replaced between the handshake and the connection.
func TestConnectNoticesReplacement(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startVoters("ab", 1)[0]
		for _, isReplaced := range []bool{false, true} {
			_, err := a.Connect(t.Context(), new(addressOf("b")), func(at *cluster.Node) (net.Conn, error) {
				if isReplaced {
					n.stop("b")
					n.openWith("x", func(o *Options) { o.Self = *at })
				}
				return n.dial(1, at)
			})
			if (err != nil) != isReplaced {
				t.Errorf("replaced %t: %v", isReplaced, err)
			}
		}
	})
}

// TestClusterGetsID: nodes whose files have no cluster ID agree on one.
func TestClusterGetsID(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)
		for _, m := range members {
			n.stop(letterOf(m))
			r := *m.current.Load()
			r.Cluster = ""
			if err := m.learn(&r); err != nil {
				t.Fatal(err)
			}
		}
		ids := map[string]bool{}
		for _, m := range []*Member{n.open("c"), n.open("b"), n.open("a")} {
			await(t, "the file has an ID", func() bool {
				r, err := load(m.options.Disk, m.options.Path)
				return err == nil && r.Cluster != ""
			})
			ids[m.current.Load().Cluster] = true
		}
		if len(ids) != 1 {
			t.Error(ids)
		}
	})
}

// TestLinkOfEarlierGroup: a link that was in use during a recovery is not used after it.
func TestLinkOfEarlierGroup(t *testing.T) {
	var idle links
	before, now := new(group), new(group)
	for _, g := range []*group{now, before} {
		conn, _ := net.Pipe()
		idle.keep("a", &link{Conn: conn, group: g})
	}
	if l := idle.take("a", now); l == nil || l.group != now || idle.take("a", now) != nil {
		t.Error("the link of the current group is not the only one")
	}
}
