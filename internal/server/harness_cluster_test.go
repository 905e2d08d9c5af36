package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/fakenet"
)

// testTimeout is the chart's cluster-node-timeout.
const testTimeout = 3 * time.Second

// A testCluster is one master with its replicas in fake time, configured as the chart does. Each node
// has a machine of its own, whose process, disk and network a test can break.
type testCluster struct {
	t       *testing.T
	network *fakenet.Network
	nodes   []*testNode

	slowRewrites slowRewrites

	mu     sync.Mutex
	events []string
}

type testNode struct {
	cluster  *testCluster
	name, ip string
	config   Config
	disk     *vfstest.Disk
	trouble  atomic.Value // a diskTrouble
	process  atomic.Pointer[testProcess]

	clockError time.Duration // of its machine, from the next start
}

// A testProcess is one run of a node's server.
type testProcess struct {
	server atomic.Pointer[Server] // nil while it starts
	host   *fakenet.Host
	killed atomic.Bool
	exited chan struct{}

	inCluster bool
}

type diskTrouble string

const (
	diskWorks     diskTrouble = "works"
	diskFull      diskTrouble = "is full"
	diskSlow      diskTrouble = "is slow"
	diskCrawls    diskTrouble = "is very slow"
	diskHangs     diskTrouble = "hangs"
	diskSyncHangs diskTrouble = "hangs in fsync"
)

// newTestCluster returns once all nodes are up and vote. The first is the master and the leader. If the
// test fails, it prints what was done to the nodes, merged with their logs.
func newTestCluster(t *testing.T, size int, configure func(*Config)) *testCluster {
	c := &testCluster{t: t, network: fakeNetworkOf(t)}
	var list []string
	for i := range size {
		n := &testNode{cluster: c, name: string(rune('a' + i)), ip: fmt.Sprint("127.0.1.", i+1), disk: vfstest.NewDisk(uint64(i))}
		n.trouble.Store(diskWorks)
		c.network.SetName(n.name, n.ip)
		c.nodes, list = append(c.nodes, n), append(list, n.name+":6379")
	}
	for _, n := range c.nodes {
		n.config = config.Default()
		f := &n.config
		f.Bind, f.Dir, f.LogFile, f.Shards = []string{n.ip}, t.TempDir(), "log", 2
		f.TurnOnDefaultAOF()
		f.ClusterEnabled, f.ClusterNodeTimeoutMillis, f.ClusterRequireFullCoverage = true, 3000, false
		f.ClusterNodes, f.ClusterAnnounceHostname = strings.Join(list, " "), n.name
		f.ProtectedMode, f.StandalonePort = false, 6380
		if configure != nil {
			configure(f)
		}
		makeDirs(n.disk, f.Dir)
		n.start()
	}
	cleanUp(t, func() {
		if t.Failed() {
			t.Log("history:\n" + c.history())
		}
		for _, n := range c.nodes {
			n.kill()
		}
	})
	c.awaitAllUp()
	time.Sleep(testTimeout)
	return c
}

func makeDirs(disk vfs.FS, dir string) {
	if parent := filepath.Dir(dir); parent != dir {
		makeDirs(disk, parent)
		_ = disk.MakeDir(dir)
	}
}

func (c *testCluster) note(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, time.Now().Format("15:04:05.000")+" >>> "+fmt.Sprintf(format, args...))
}

func (c *testCluster) history() string {
	c.mu.Lock()
	lines := slices.Clone(c.events)
	c.mu.Unlock()
	for _, n := range c.nodes {
		var recent []string
		for line := range strings.Lines(n.log()) {
			if words := strings.SplitN(strings.TrimSpace(line), " ", 7); len(words) == 7 && !slices.Contains(recent, words[6]) {
				lines = append(lines, words[4]+" "+n.name+": "+words[6])
				recent = append(recent[max(0, len(recent)-3):], words[6])
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:12], b[:12]) })
	return strings.Join(lines, "\n")
}

// within waits for a condition, and returns how long that took.
func (c *testCluster) within(limit time.Duration, what string, holds func() bool) time.Duration {
	c.t.Helper()
	began := time.Now()
	for ; !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > limit {
			c.t.Fatalf("not within %v: %s", limit, what)
		}
	}
	return time.Since(began)
}

func (c *testCluster) awaitAllUp() {
	c.t.Helper()
	c.within(30*time.Second, "all nodes are up", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
			s := n.server()
			return s == nil || s.listed.State() != "up" || len(s.obstacles()) > 0
		})
	})
}

// masters returns the nodes that take themselves for the master and have a lease.
func (c *testCluster) masters() []*testNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool {
		s := n.server()
		return s == nil || s.view.Load().Census.Own == 0 || s.status().Role != lifecycle.Master || !s.member.MayDecide()
	})
}

// awaitMaster waits for a master other than old, which may be nil.
func (c *testCluster) awaitMaster(limit time.Duration, old *testNode) (master *testNode) {
	c.t.Helper()
	c.within(limit, "there is a new master", func() bool {
		master = append(c.masters(), nil)[0]
		return master != nil && master != old
	})
	return master
}

// isolate cuts or heals all routes to and from a node.
func (c *testCluster) isolate(n *testNode, change func(from, to string)) {
	for _, other := range c.nodes {
		if other != n {
			change(n.ip, other.ip)
			change(other.ip, n.ip)
		}
	}
}

func (n *testNode) String() string { return n.name }

func (n *testNode) log() string {
	text, _ := os.ReadFile(n.config.Path(n.config.LogFile))
	return string(text)
}

// server returns nil unless the node runs in the cluster.
func (n *testNode) server() *Server {
	if p := n.process.Load(); p != nil && !p.killed.Load() && p.inCluster {
		return p.server.Load()
	}
	return nil
}

func (n *testNode) hasExited() bool { return n.process.Load() == nil }

func (n *testNode) dial() *client { return dialTo(n.cluster.t, "tcp", n.ip+":6379") }

// start does what main does, in the background.
func (n *testNode) start() { n.startWith(n.config.Clone()) }

func (n *testNode) startWith(c *Config) {
	n.cluster.note("%s starts", n)
	p := &testProcess{host: n.cluster.network.NewHost(n.ip), exited: make(chan struct{}), inCluster: c.ClusterEnabled}
	n.process.Store(p)
	gate := func(kind vfstest.Kind) error { return n.useDisk(p, kind) }
	m := machine{
		memory: new(fakeContainer), startupBytes: fixedStartup, clockError: n.clockError,
		network: p.host, newPoller: newFakeTimePoller, disk: rewriteDisk{vfstest.Gated{FS: n.disk, Gate: gate}, &n.cluster.slowRewrites},
		delayRaft: func() { _ = gate(vfstest.OpSync) }, // it has room in reserve, so it never fails
	}
	go func() {
		defer close(p.exited)
		defer n.process.Store(nil)
		defer p.host.Kill()
		s, err := newOn(m, *c)
		if err == nil {
			p.server.Store(s)
			go func() {
				select {
				case <-s.EndRequested():
					_ = s.Shutdown(context.Background())
				case <-p.exited:
				}
			}()
			err = s.Serve()
		}
		if !p.killed.Load() {
			n.cluster.note("%s exits: %v", n, err)
		}
	}()
}

func (n *testNode) useDisk(p *testProcess, kind vfstest.Kind) error {
	syncs := kind == vfstest.OpSync || kind == vfstest.OpSyncDir
	for ; !p.killed.Load(); time.Sleep(50 * time.Millisecond) {
		switch trouble := n.trouble.Load(); {
		case trouble == diskHangs, trouble == diskSyncHangs && syncs:
			continue
		case trouble == diskFull && kind == vfstest.OpWrite:
			return syscall.ENOSPC
		case trouble == diskCrawls && kind == vfstest.OpWrite:
			time.Sleep(300 * time.Millisecond)
		case trouble == diskSlow && syncs:
			time.Sleep(300 * time.Millisecond)
		case trouble == diskSlow:
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	}
	return errors.New("the process was killed")
}

func (n *testNode) setDisk(trouble diskTrouble) {
	n.cluster.note("the disk of %s %s", n, trouble)
	n.trouble.Store(trouble)
}

// kill is kill -9: the server loses its network and its disk at once, and then its goroutines end.
func (n *testNode) kill() {
	p := n.process.Load()
	if p == nil {
		return
	}
	n.cluster.note("%s is killed", n)
	p.killed.Store(true)
	p.host.Kill()
	for ; n.process.Load() == p; time.Sleep(10 * time.Millisecond) {
		if s := p.server.Load(); s != nil {
			s.log.SetLevel("nothing")
			s.notify(lifecycle.Abort{})
			s.cut()
		}
	}
}

func (n *testNode) terminate() {
	n.cluster.note("%s gets SIGTERM", n)
	if s := n.server(); s != nil {
		s.EndFor("SIGTERM")
	}
}

// stop sends SIGTERM to nodes, and waits until they have exited.
func (c *testCluster) stop(nodes ...*testNode) {
	c.t.Helper()
	for _, n := range nodes {
		n.terminate()
	}
	for _, n := range nodes {
		c.within(10*time.Second, n.name+" exits", n.hasExited)
	}
}
