package deploy_test

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	firstPassword = "OLD"
	passwordLines = "requirepass " + firstPassword + "\nmasterauth " + firstPassword + "\n"

	fleetKeys  = 60 // enough for every master to have some
	fleetLimit = 20 // calls that each key admits; a token comes back only after an hour
)

// A fleet is a set of servers that a test operates, and the calls that they have admitted.
type fleet struct {
	t        *testing.T
	password string
	tls      *tls.Config    // nil: its servers have no TLS
	nodes    []*managedNode // those that are running
	admitted [fleetKeys]int
}

// A managedNode is a server of a fleet. It keeps its address and directory over restarts.
type managedNode struct {
	*harness.Process
	fleet     *fleet
	dir       string
	host      string // empty: 127.0.0.1
	port      int
	httpURL   string
	arguments []string // the configuration file comes first
	program   string   // empty: today's server

	standalonePort int
}

func newFleet(t *testing.T) *fleet { return &fleet{t: t, password: firstPassword} }

func fleetKey(i int) string { return fmt.Sprint("user:", i) }

// add starts a server on free ports.
func (f *fleet) add(dir string, arguments ...string) *managedNode {
	f.t.Helper()
	port, metrics := testenv.FreePort(f.t), testenv.FreePort(f.t)
	n := &managedNode{fleet: f, dir: dir, port: port, httpURL: "http://" + testenv.Address(metrics)}
	n.arguments = append(arguments, "--bind", "127.0.0.1", "--port", fmt.Sprint(port),
		"--metrics-port", fmt.Sprint(metrics), "--dir", dir)
	n.start()
	return n
}

// addNode starts a cluster node with these lines in its own configuration file.
func (f *fleet) addNode(dir, lines string) *managedNode {
	f.t.Helper()
	path := filepath.Join(f.t.TempDir(), "node.conf")
	harness.WriteText(f.t, path, lines)
	return f.add(dir, path, "--cluster-enabled", "yes", "--cluster-node-timeout", "2000",
		"--shards", "1", "--appendonly", "yes", "--save", "")
}

// create starts a cluster of three masters with so many replicas each.
func (f *fleet) create(replicas int, lines string) (masters []*managedNode) {
	f.t.Helper()
	var addresses []string
	for range 3 + 3*replicas {
		addresses = append(addresses, f.addNode(f.t.TempDir(), lines).Address)
	}
	f.join(addresses, replicas)
	masters, _ = f.awaitRoles(3, 3*replicas)
	f.awaitVoters(min(len(addresses), 5))
	return masters
}

// awaitVoters waits until a growing cluster has so many voters. It serves before it has them all,
// but cannot yet lose as many nodes as the manual says.
func (f *fleet) awaitVoters(count int) {
	f.t.Helper()
	line := fmt.Sprint("the number of voters is now ", count)
	harness.WaitFor(f.t, line, func() bool {
		return slices.ContainsFunc(f.nodes, func(n *managedNode) bool { return n.HasLogged(line) })
	})
	// That line needs only a majority. A node answers a later change once it has all earlier ones.
	for _, n := range f.nodes {
		harness.WaitFor(f.t, "every node knows the voters", func() bool {
			_, err := n.try("CLUSTER", "BUMPEPOCH")
			return err == nil
		})
	}
}

func (f *fleet) join(addresses []string, replicas int) {
	f.t.Helper()
	f.run(fmt.Sprintf("redis-cli --cluster create %s --cluster-replicas %d --cluster-yes",
		strings.Join(addresses, " "), replicas))
}

func (n *managedNode) start() {
	t := n.fleet.t
	t.Helper()
	p := harness.LaunchCommand(t, testenv.Command(cmp.Or(n.program, harness.Binary(t, false)), n.arguments...), n.port)
	if n.host != "" {
		p.Address = fmt.Sprint(n.host, ":", n.port)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("log of %s:\n%s%s", p.Address, p.Stdout, p.Stderr)
		}
	})
	n.Process = p
	if !slices.Contains(n.fleet.nodes, n) {
		n.fleet.nodes = append(n.fleet.nodes, n)
	}
}

// lose kills nodes.
func (f *fleet) lose(nodes ...*managedNode) {
	for _, n := range nodes {
		n.Kill()
	}
	f.nodes = slices.DeleteFunc(slices.Clone(f.nodes), func(n *managedNode) bool {
		return slices.Contains(nodes, n)
	})
}

// rollingRestart restarts each node, and waits until it is ready before the next.
func (f *fleet) rollingRestart() {
	f.t.Helper()
	for _, n := range f.nodes {
		n.Stop(syscall.SIGTERM)
		n.start()
		isFine(f.t, n.httpURL+"/readyz")
	}
}

// connect returns a client with one connection. It never repeats a call, which would count twice.
func (f *fleet) connect(address string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, Password: f.password, TLSConfig: f.tls, Protocol: 2, PoolSize: 1, MaxRetries: -1, ReadTimeout: harness.Patience,
	})
}

// try sends one command on a new connection.
func (n *managedNode) try(words ...any) (string, error) {
	client := n.fleet.connect(n.Address)
	defer client.Close()
	reply, err := client.Do(n.T.Context(), words...).Result()
	return fmt.Sprint(reply), err
}

// do is try for a command that must succeed.
func (n *managedNode) do(words ...any) string {
	n.T.Helper()
	reply, err := n.try(words...)
	if err != nil {
		n.T.Fatalf("%v at %s: %v", words, n.Address, err)
	}
	return reply
}

func (n *managedNode) id() string { return n.do("CLUSTER", "MYID") }

func (n *managedNode) keys() []string { return strings.Fields(strings.Trim(n.do("KEYS", "*"), "[]")) }

// says reports whether the reply to a command contains a text.
func (n *managedNode) says(text string, words ...any) bool {
	reply, err := n.try(words...)
	return err == nil && strings.Contains(reply, text)
}

// replica returns a running replica of a master.
func (n *managedNode) replica() *managedNode {
	n.T.Helper()
	for _, other := range n.fleet.nodes {
		if other.says(fmt.Sprintf("master_port:%d\r", n.port), "INFO", "replication") {
			return other
		}
	}
	n.T.Fatalf("%s has no replica", n.Address)
	return nil
}

// awaitRoles waits until the running nodes, and no others, form a healthy cluster of so many
// masters and synced replicas.
func (f *fleet) awaitRoles(wantMasters, wantReplicas int) (masters, replicas []*managedNode) {
	f.t.Helper()
	known := fmt.Sprintf("cluster_known_nodes:%d\r", len(f.nodes))
	harness.WaitFor(f.t, fmt.Sprintf("%d masters and %d replicas are healthy", wantMasters, wantReplicas), func() bool {
		masters, replicas = nil, nil
		for _, n := range f.nodes {
			switch {
			case !n.says("cluster_state:ok", "CLUSTER", "INFO"), !n.says(known, "CLUSTER", "INFO"),
				n.says("fail", "CLUSTER", "NODES"):
				return false
			case n.says("role:master", "INFO", "replication"):
				masters = append(masters, n)
			case n.says("master_link_status:up", "INFO", "replication"):
				replicas = append(replicas, n)
			}
		}
		return len(masters) == wantMasters && len(replicas) == wantReplicas
	})
	return masters, replicas
}

// moveSlot moves a slot that has a key, and waits until every node knows.
func (f *fleet) moveSlot(from, to *managedNode) {
	f.t.Helper()
	slot := from.do("CLUSTER", "KEYSLOT", slices.Min(from.keys()))
	to.do("CLUSTER", "MIGRATION", "IMPORT", slot, slot)
	for _, n := range f.nodes {
		harness.WaitFor(f.t, "slot "+slot+" has moved", func() bool {
			return n.says(fmt.Sprintf("[%s %s [127.0.0.1 %d ", slot, slot, to.port), "CLUSTER", "SLOTS")
		})
	}
}

// offer sends a call for each key to every node, so that a second node that serves a key shows in
// the count. It returns the keys that no node served, once the replicas have the changes.
func (f *fleet) offer(keys []int) (unserved []int) {
	f.t.Helper()
	ctx, served := f.t.Context(), map[int]bool{}
	for _, n := range f.nodes {
		client, before := f.connect(n.Address), f.admitted
		pipeline, calls := client.Pipeline(), map[int]*redis.Cmd{}
		for _, key := range keys {
			calls[key] = pipeline.Do(ctx, "CL.THROTTLE", fleetKey(key), fleetLimit-1, 1, 3600)
		}
		_, _ = pipeline.Exec(ctx) // each call has its own error, usually MOVED
		for key, call := range calls {
			if reply, err := call.Int64Slice(); err == nil {
				served[key] = true
				f.admitted[key] += 1 - int(reply[0])
			}
		}
		harness.WaitFor(f.t, "the replicas have the calls", func() bool {
			if f.admitted == before {
				return true
			}
			replicas := harness.InfoNumber(f.t, client, "connected_slaves")
			acknowledged, _ := client.Do(ctx, "WAIT", replicas, 1000).Int()
			return acknowledged >= replicas
		})
		client.Close()
	}
	return slices.DeleteFunc(keys, func(key int) bool { return served[key] })
}

func allFleetKeys() (keys []int) {
	for key := range fleetKeys {
		keys = append(keys, key)
	}
	return keys
}

// spend has one call for each key decided.
func (f *fleet) spend() {
	f.t.Helper()
	keys := allFleetKeys()
	harness.WaitFor(f.t, "every key is served", func() bool {
		keys = f.offer(keys)
		return len(keys) == 0
	})
}

// wantExact exhausts every key and checks that it has admitted exactly its limit in all.
func (f *fleet) wantExact() {
	f.t.Helper()
	for range fleetLimit + 1 {
		f.spend()
	}
	if counts := f.admitted[:]; slices.Min(counts) != fleetLimit || slices.Max(counts) != fleetLimit {
		f.t.Errorf("calls admitted per key, want %d: %v", fleetLimit, counts)
	}
}
