//go:build linux

package faulttest

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A leader that started with a long timeout is slow to notice a partition. It must not renew its
// own lease meanwhile on the word of a non-voter.
func TestLeaseNeedsVoters(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := newCluster(t, settings{shards: 1, replicas: 3})
	for _, n := range c.nodes {
		n.config = append(n.config, "cluster-node-timeout 600")
	}
	founder := c.nodes[0]
	founder.config = append(founder.config, longTimeout)
	c.create()
	founder.do("CONFIG SET cluster-node-timeout 600")
	l := c.startLoad()
	c.hold(3200 * time.Millisecond) // the long lease is due for renewal after 3 s
	voters := c.awaitVoters()
	minority := append(without(c.nodes, voters...), voters[0])
	c.isolate(drop, minority...)
	c.masterAmong(voters[1:])
	c.hold(nodeTimeout)
	c.heal()
	c.settle()
	l.verify()
}

func TestElectionAtMaxClients(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const maxClients = 20
	c := startCluster(t, settings{shards: 1, replicas: 2}, fmt.Sprint("maxclients ", maxClients))
	q := c.useHalf()
	leader := c.leader()
	followers := without(c.nodes, leader)
	c.network.cut(reset, followers[:1], followers[1:]) // so that the election needs new connections
	for _, n := range followers {
		eventually(t, n.name+" to be full", func() error {
			for range maxClients {
				if conn, err := n.dial(); err == nil {
					t.Cleanup(func() { conn.Close() })
					if reply, err := conn.Do("PING"); err == nil && reply.Err() == nil {
						continue
					}
				}
				return n.reports("INFO clients", fmt.Sprint("connected_clients:", maxClients))
			}
			t.Fatalf("%v serves more than maxclients", n)
			return nil
		})
	}
	kill(leader)
	c.heal()
	eventually(t, "an election", func() error { return c.replaced(leader) })
	q.exhaust()
}

func (c *cluster) replaced(leader *node) error {
	if c.leader() == leader {
		return fmt.Errorf("no node has led since %v", leader)
	}
	return nil
}

// Of two nodes only the leader votes. The other serves on when it shuts down, or is reset.
func TestOnlyVoterHandsOver(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 1, replicas: 1, appendfsync: "everysec"}, "cluster-node-timeout 3000")
	servesAlone := func(n *node) {
		c.hold(4 * time.Second) // until the last lease from the other has ended
		c.masterAmong([]*node{n})
	}
	q := c.useHalf()
	first, second := c.nodes[0], c.nodes[1]
	stop(syscall.SIGTERM, first)
	servesAlone(second)

	first.start()
	c.settle()
	first.do("CLUSTER FAILOVER")
	c.masterAmong([]*node{first})
	c.settle()
	if c.leader() != second {
		t.Fatalf("%v does not lead", second)
	}
	second.do("CLUSTER RESET")
	servesAlone(first)
	c.nodes = c.nodes[:1]
	q.exhaust()
}

// The followers cannot reach each other, so one can come to lead only while the leader still runs.
func TestLeaderHandsOverAtSIGTERM(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 3, appendfsync: "everysec"}, longTimeout)
	q := c.useHalf()
	leader := c.leader()
	followers := without(c.nodes, leader)
	c.network.cut(reset, followers[:1], followers[1:])
	stop(syscall.SIGTERM, leader)
	eventually(t, "the handover", func() error { return c.replaced(leader) })
	c.heal()
	leader.start()
	c.settle()
	q.exhaust()
}

// Two voters share an address in the map, so the leader would rather have the non-voter vote. That
// one is down, but the new leader does not know it yet.
func TestVoterStaysUntilReplaced(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 4, appendfsync: "everysec"}, longTimeout)
	q := c.useHalf()
	voters, moved := c.awaitVoters(), c.leader()
	nonVoter := without(c.nodes, voters...)[0]
	kill(nonVoter)
	stop(syscall.SIGTERM, moved)
	eventually(t, "an election", func() error { return c.replaced(moved) })
	displaced := without(c.running(), c.leader())[0]
	kill(displaced)
	moved.startAt(displaced.ip)
	eventually(t, "the moved node", moved.ready)
	c.hold(2 * time.Second)
	eventually(t, "the Raft log", func() error {
		servers, err := moved.raftServers()
		servers = slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
		if err == nil && len(servers) < len(voters) {
			t.Fatalf("only %d of %d voters are left", len(servers), len(voters))
		}
		return err
	})

	displaced.startAt(c.network.newIP())
	nonVoter.start()
	c.settle()
	q.exhaust()
}
