package upgrade

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestDirectivesOfFirstRelease has the values that ee97e0c accepted and 09dd83c refused.
func TestDirectivesOfFirstRelease(t *testing.T) {
	t.Parallel()
	running := start(t, t.TempDir(), testenv.FreePort(t))
	for _, row := range []struct{ name, value, want string }{
		{"cluster-announce-ip", "127.0.0.2", "127.0.0.2"},
		{"cluster-announce-ip", "", ""},
		{"cluster-announce-hostname", "a b", "a b"},
		{"cluster-announce-port", "65535", "65535"},
		{"cluster-announce-port", "0", "0"},
		{"cluster-announce-tls-port", "1", "1"},
		{"cluster-node-timeout", "0", "0"},
		{"repl-backlog-size", "0", "0"},
		{"repl-backlog-size", "", "0"},
		{"tls-ciphersuites", "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256", ""},
	} {
		running.do("CONFIG", "SET", row.name, row.value)
		started := start(t, t.TempDir(), testenv.FreePort(t), "--save", "--"+row.name, row.value)
		for how, c := range map[string]*client{"by CONFIG SET": running, "at start": started} {
			if got := c.do("CONFIG", "GET", row.name).Elements[1].Text; got != row.want {
				t.Errorf("%s %q %s: got %q, want %q", row.name, row.value, how, got, row.want)
			}
		}
	}
}

func TestValuesThatCannotTakeEffect(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir(), testenv.FreePort(t), "--cluster-enabled", "yes")
	before := c.directives()
	for _, row := range []struct{ name, value, want string }{
		{"cluster-node-timeout", "0", "at least 1 in cluster mode"},
		{"cluster-announce-ip", "a\nb", "can't contain"},
		{"cluster-announce-hostname", "a b", "can't contain"},
		{"tls-ciphersuites", "TLS_AES_256_GCM_SHA384", "cannot be chosen"},
		{"shutdown-on-sigterm", "save nosave", "simultaneously"},
	} {
		if got := c.try("CONFIG", "SET", row.name, row.value).Text; !strings.Contains(got, row.want) {
			t.Errorf("%s %q: got %q, want %q", row.name, row.value, got, row.want)
		}
	}
	compare(t, c.directives(), before)

	config := config.Default()
	check(t, config.Load(strings.Fields("--cluster-node-timeout 0 --cluster-enabled yes"), nil))
	if config.Validate() == nil {
		t.Error("cluster-node-timeout 0 is valid at the start of a cluster node")
	}
}

func TestReplicationWithBacklogSizeZero(t *testing.T) {
	t.Parallel()
	master := start(t, t.TempDir(), testenv.FreePort(t), "--repl-backlog-size", "0")
	replica := start(t, t.TempDir(), testenv.FreePort(t), "--replicaof", "127.0.0.1", master.port)
	replica.await("master_link_status:up", "INFO")
	for i := range 200 {
		master.do("CL.THROTTLE", fmt.Sprintf("%01000d", i), "0", "1", "86400")
	}
	replica.await("200", "DBSIZE")
	compare(t, replica.keys(0), master.keys(0))
}

func TestAnnounceOnSingleNode(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir(), testenv.FreePort(t), "--cluster-enabled", "yes")
	for _, row := range []struct{ ip, port, want string }{
		{"127.0.0.2", "7000", " 127.0.0.2:7000@"},
		{"", "0", " 127.0.0.1:" + c.port + "@"},
	} {
		c.do("CONFIG", "SET", "cluster-announce-ip", row.ip, "cluster-announce-port", row.port)
		if got := c.do("CLUSTER", "NODES").Text; !strings.Contains(got, row.want) {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}

func TestAnnounceReachesOtherNodes(t *testing.T) {
	t.Parallel()
	unused := strconv.Itoa(testenv.FreePort(t))
	var nodes []*client
	for range 3 {
		c := start(t, t.TempDir(), testenv.FreePort(t), "--cluster-enabled", "yes", "--cluster-node-timeout", "900")
		if len(nodes) > 0 {
			c.await("OK", "CLUSTER", "MEET", "127.0.0.1", nodes[0].port)
		}
		nodes = append(nodes, c)
	}
	for i, c := range nodes { // the leader and the followers
		id, other := c.do("CLUSTER", "MYID").Text, nodes[(i+1)%len(nodes)]
		// A wrong port can be corrected, although nobody can connect to the node meanwhile.
		c.do("CONFIG", "SET", "cluster-announce-port", unused)
		other.await(id+" 127.0.0.1:"+unused+"@", "CLUSTER", "NODES")
		c.do("CONFIG", "SET", "cluster-announce-port", "0")
		for _, each := range nodes {
			each.await(id+" 127.0.0.1:"+c.port+"@", "CLUSTER", "NODES")
		}
	}
	nodes[0].do("CONFIG", "SET", "cluster-announce-hostname", "127.0.0.1")
	nodes[1].await(",127.0.0.1", "CLUSTER", "NODES")
}
