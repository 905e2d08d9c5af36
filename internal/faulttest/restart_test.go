//go:build linux

package faulttest

import (
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"
)

func TestReadyNodeHasCurrentMap(t *testing.T) {
	t.Parallel()
	for name, probe := range map[string]func(*node) error{"readyz": (*node).ready, "cluster_state": (*node).stateOK} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec"}, "cluster-require-full-coverage no")
			q := c.useHalf()
			absent := without(c.nodes, c.leader())[0]
			stop(syscall.SIGTERM, absent)
			from, to := c.running()[0].shard, c.running()[1].shard
			slot := slotOf(c.tags(1)[from])
			c.beginImport(slot, to)()
			c.hold(3500 * time.Millisecond) // Raft retries less and less often meanwhile
			absent.start()
			eventually(t, "the probe", func() error { return probe(absent) })
			if got := absent.owner(slot); got != to {
				t.Fatalf("%v is ready with slot %d at shard %d, want %d", absent, slot, got, to)
			}
			c.settle()
			q.exhaust()
		})
	}
}

func TestUnusableRaftStore(t *testing.T) {
	t.Parallel()
	t.Run("locked", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, settings{shards: 3})
		q := c.useHalf()
		second := c.newNode()
		second.dir = c.nodes[1].dir
		second.refusesToStart(`(?i)\bstop\b|\bown\b`)
		c.settle()
		q.exhaust()
	})
	for name, damage := range map[string]func(data []byte) []byte{
		"truncated":  func(data []byte) []byte { return data[:4*os.Getpagesize()] },
		"zeroed":     func(data []byte) []byte { clear(data[2*os.Getpagesize():]); return data },
		"bad header": func(data []byte) []byte { clear(data[:2*os.Getpagesize()]); return data },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec"})
			q := c.useHalf()
			n := c.nodes[1]
			stop(syscall.SIGTERM, n)
			data, err := os.ReadFile(n.raftStore())
			must(t, err)
			must(t, os.WriteFile(n.raftStore(), damage(data), 0o600))
			n.refusesToStart(`move .*nodes\.conf\.raft away`)
			n.removeRaftDir()
			n.start()
			c.settle()
			q.exhaust()
		})
	}
}

// refusesToStart checks that the node exits with an error that names its Raft store and then a
// remedy, which is a regular expression.
func (n *node) refusesToStart(remedy string) {
	n.launch()
	code := n.wait()
	want := regexp.MustCompile(`nodes\.conf\.raft/log\.db.*(` + remedy + `)`)
	if code != 1 || !want.MatchString(n.log()) {
		n.c.t.Fatalf("%v exits with %d; want 1, and a message that matches %s", n, code, want)
	}
}
