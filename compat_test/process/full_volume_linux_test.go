package process_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A volumeNode is a server with the shipped settings, on a small file system of its own.
type volumeNode struct {
	*harness.Process
	t             *testing.T
	client        *redis.Client
	dir           string
	port, webPort int
	arguments     []string
}

const smallDiskBytes = 4 << 20

// mountSmallDisk gives a directory a file system of its own.
func mountSmallDisk(t *testing.T, dir string) {
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", smallDiskBytes)); err != nil {
		realredis.Missing(t, fmt.Errorf("no file system can be mounted: %w", err))
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func startOnVolume(t *testing.T, more ...string) *volumeNode {
	n := &volumeNode{t: t, dir: t.TempDir(), port: testenv.FreePort(t), webPort: testenv.FreePort(t)}
	mountSmallDisk(t, n.dir)
	root, _ := filepath.Abs("../..") // the test has a working directory
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, "api total 1000000/100000h window\napi:pro total 2000000/100000h window\n")
	n.arguments = append([]string{root + "/cellserver.conf", "--policy-file", policies,
		"--bind", "127.0.0.1", "--port", fmt.Sprint(n.port), "--metrics-port", fmt.Sprint(n.webPort), "--dir", n.dir, "--shards", "1"}, more...)
	n.start()
	return n
}

func (n *volumeNode) start() {
	p := harness.Launch(n.t, false, n.port, n.arguments)
	n.Process, n.client = p, harness.GoRedis(n.t, p, func(o *redis.Options) { o.MaxRetries = -1 })
	n.t.Cleanup(func() {
		if p.Kill(); n.t.Failed() {
			n.t.Logf("log of %s:\n%s%s", p.Address, p.Stdout, p.Stderr)
		}
	})
	harness.WaitFor(n.t, "the server is ready", n.isReady)
}

func (n *volumeNode) isReady() bool {
	reply, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", n.webPort))
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	_, _ = io.Copy(io.Discard, reply.Body)
	return reply.StatusCode == http.StatusOK
}

// do returns a command's reply or error as text.
func (n *volumeNode) do(line string) string {
	var words []any
	for word := range strings.FieldsSeq(line) {
		words = append(words, word)
	}
	reply, err := n.client.Do(n.t.Context(), words...).Result()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply)
}

func (n *volumeNode) want(line, part string) {
	n.t.Helper()
	if got := n.do(line); !strings.Contains(got, part) {
		n.t.Fatalf("%s: %s, want %s", line, got, part)
	}
}

func (n *volumeNode) awaitInfo(text string) {
	n.t.Helper()
	harness.WaitFor(n.t, "INFO has "+text, func() bool { return strings.Contains(n.do("INFO"), text) })
}

// fill takes all room on the volume, and has a snapshot fail as it would at the next save point.
func (n *volumeNode) fill() {
	n.t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, "filler"), make([]byte, 4<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		n.t.Fatal("the volume is not full: ", err)
	}
	harness.WaitFor(n.t, "a snapshot fails", func() bool {
		n.do("BGSAVE")
		return strings.Contains(n.do("INFO"), "rdb_last_bgsave_status:err")
	})
}

func (n *volumeNode) makeRoom() {
	if err := os.Remove(filepath.Join(n.dir, "filler")); err != nil {
		n.t.Fatal(err)
	}
}

// overflow is a write that does not fit into the last block of the AOF.
var overflow = "SET padding " + strings.Repeat("x", 16_000)

// TestFullVolume: a single server goes on deciding, does not give up its keys at SIGTERM, starts on the
// full volume, and recovers when there is room.
func TestFullVolume(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := startOnVolume(t)
	n.want("CL.ASSIGN acme PLAN pro", "OK")
	n.fill()
	for range 2 {
		n.want(overflow, "OK")
		n.awaitInfo("aof_last_write_status:err")
		n.want("CL.CHECK acme api 1", " 0 0 2000000 1999999 ")
		n.want("CL.CHARGE acme api 9", " 0 0 2000000 1999990 ")
		n.want("CL.RESERVE ticket 60000 acme api 50", " 0 0 2000000 1999940 ")
		n.want("CL.SETTLE ticket 60000 0 acme api 10", " 0 0 2000000 1999980 ")
		n.want("CL.ASSIGN acme BLOCK", "MISCONF ")
		if err := n.Command.Process.Signal(unix.SIGTERM); err != nil {
			t.Fatal(err)
		}
		n.Logs(cannotExit)
		if !n.isReady() {
			t.Error("the server is not ready")
		}
		n.Kill()
		n.start()
	}
	n.want(overflow, "OK")
	n.want("CL.CHARGE acme api 10000", " 0 0 2000000 1990000 ") // more than the AOF may skip
	n.makeRoom()
	harness.WaitFor(t, "changes are accepted", func() bool { return n.do("CL.ASSIGN other PLAN pro") == "OK" })
	n.Kill()
	n.start()
	n.want("CL.CHECK acme api 1", " 0 0 2000000 1989999 ")
}

// startShardOnVolumes starts a cluster of a master, which is also the leader, and two replicas.
func startShardOnVolumes(t *testing.T, more ...string) (nodes []*volumeNode) {
	for i := range 3 {
		n := startOnVolume(t, append([]string{"--cluster-enabled", "yes"}, more...)...)
		if nodes = append(nodes, n); i == 0 {
			n.want("CLUSTER ADDSLOTSRANGE 0 16383", "OK")
			continue
		}
		n.want(fmt.Sprint("CLUSTER MEET 127.0.0.1 ", nodes[0].port), "OK")
		n.want("CLUSTER REPLICATE "+nodes[0].do("CLUSTER MYID"), "OK")
	}
	return nodes
}

// TestClusterOnFullVolumes restarts a master and two replicas in turn, first with two full volumes and
// then with three. Every node exits with 0, and no charge is lost.
func TestClusterOnFullVolumes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, onSignal := range []string{"default", "force"} {
		t.Run(onSignal, func(t *testing.T) {
			t.Parallel()
			nodes := startShardOnVolumes(t, "--shutdown-on-sigterm", onSignal)
			left := 1_000_000
			// charge finds the master, and waits until both replicas have the charge.
			charge := func() (master *volumeNode) {
				t.Helper()
				harness.WaitFor(t, "a master has two replicas", func() bool {
					i := slices.IndexFunc(nodes, func(n *volumeNode) bool { return strings.Count(n.do("INFO replication"), "state=online") == 2 })
					master = nodes[max(i, 0)]
					return i >= 0
				})
				left--
				master.want(overflow, "OK")
				master.want("CL.CHARGE acme api 1", fmt.Sprintf(" 0 0 1000000 %d ", left))
				harness.WaitFor(t, "the replicas have the charge", func() bool { return master.do("WAIT 2 100") == "2" })
				return master
			}
			restart := func(n *volumeNode) {
				n.Stop(unix.SIGTERM)
				n.start()
			}
			charge()
			for _, n := range nodes {
				harness.WaitFor(t, "the Raft log has set room aside", func() bool {
					info, err := os.Stat(filepath.Join(n.dir, "nodes.conf.raft", "log.db"))
					return err == nil && info.Size() >= 512<<10
				})
				n.awaitInfo("aof_rewrite_in_progress:0")
			}
			nodes[0].fill() // it is the leader too
			nodes[1].fill()
			charge()
			restart(nodes[0])
			if charge() != nodes[2] {
				t.Fatal("the healthy replica has not taken over")
			}
			nodes[2].fill()
			for range testenv.Size(2, 20) {
				for _, n := range nodes {
					restart(n)
					charge()
				}
			}
			for _, n := range nodes {
				n.makeRoom()
			}
			for _, n := range nodes {
				n.Stop(unix.SIGTERM)
			}
			for _, n := range nodes {
				n.Process = harness.Launch(t, false, n.port, n.arguments)
			}
			for _, n := range nodes {
				harness.WaitFor(t, "the server is ready", n.isReady)
			}
			charge()
		})
	}
}
