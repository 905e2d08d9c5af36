package guest_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

func TestNeverKilled(t *testing.T) {
	kernel := os.Getenv("CELLSERVER_KERNEL")
	if kernel == "" && !isInGuest() {
		t.Skip("needs a qemu guest: .ci/run full guest")
	}
	for _, row := range []struct {
		name   string
		run    func(t *testing.T, s setup, mib int)
		setups []setup
		limits []int
	}{
		{"unread", unreadReplies, []setup{image, single, singleTLS}, []int{64, 256}},
		{"capped", unreadAtTheCap, []setup{image}, []int{64}},
		{"relayed", unreadThroughRelay, []setup{cluster, clusterTLS}, []int{64, 256}},
		{"budgets", keepBudgets, []setup{image}, []int{64}},
		{"budgets", keepBudgets, []setup{single}, []int{128}},
		{"frozen", burstWhileFrozen, []setup{image}, []int{64, 256}},
		{"closed", unreadAfterQuit, []setup{image}, []int{64}},
		{"sync", syncBesideServer, []setup{single}, []int{128}},
		{"restart", restartWithHalf, []setup{image, single}, []int{64, 256}},
		{"flood", floodAndRestartEach, []setup{cluster}, []int{256}},
		{"resync", resyncIntoHalf, []setup{image}, []int{64}},
		{"resize", resizeWhileRunning, []setup{image, single}, []int{256}},
		{"tmpfs", floodOnTmpfs, []setup{image}, []int{64}},
	} {
		for _, s := range row.setups {
			for _, mib := range row.limits {
				t.Run(fmt.Sprintf("%s-%s-%d", row.name, s, mib), func(t *testing.T) {
					if isInGuest() {
						row.run(t, s, mib)
					} else {
						t.Parallel()
						runInGuest(t, kernel)
					}
				})
			}
		}
	}
}

var checkCall = respclient.Append(nil, "CL.CHECK", "acme", "api", "1")

// burstClients send at once. Each can put some 16 KB into the kernel before the server can react.
const burstClients = 1000

func unreadReplies(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	c.fill()
	sendWithoutReading(t, c, c, 6379)
}

// unreadAtTheCap is unreadReplies on a server whose keys cannot make room for the clients.
func unreadAtTheCap(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	c.do("CL.CHECK", "acme", "api", "1")
	c.fillWithBudgets()
	c.fill()
	sendWithoutReading(t, c, c, 6379)
}

func unreadThroughRelay(t *testing.T, s setup, mib int) {
	var pods []*container
	for number := range 3 {
		// The emulator can take a minute to give each client one turn, which a real core does in 0.1 s.
		// With the chart's timeouts, the nodes would give up on each other meanwhile.
		pods = append(pods, startContainer(t, s, number, mib, "--cluster-node-timeout", "300000", "--repl-timeout", "300"))
	}
	for _, pod := range pods {
		pod.ready()
	}
	i := slices.IndexFunc(pods, func(c *container) bool { return strings.Contains(c.do("ROLE"), "master") })
	master, relay := pods[i], pods[(i+1)%len(pods)]
	master.fill()
	resyncs := func() int { return master.info("sync_full") + master.info("sync_partial_ok") }
	before := resyncs()
	sendWithoutReading(t, relay, master, 6380)
	if resyncs() != before || master.info("connected_slaves") != 2 {
		t.Error("a replica has lost its link")
	}
}

// sendWithoutReading has many clients, or as many as a relay takes, pipeline 4,000 calls each. One
// more client reads its replies, and must be served until the master has nothing else to do.
func sendWithoutReading(t *testing.T, entry, master *container, port int) {
	reader, err := entry.dial(port)
	check(t, err)
	var clients []*respclient.Conn
	for range burstClients {
		conn, err := entry.dial(port)
		if err != nil && entry != master && len(clients) >= 50 {
			break
		}
		check(t, err)
		defer conn.Close()
		clients = append(clients, conn)
	}
	keys, pipeline := master.keys(), bytes.Repeat(checkCall, 4000)
	var sending sync.WaitGroup
	for _, conn := range clients {
		sending.Go(func() { _, _ = conn.Write(pipeline) }) // it may be evicted
	}
	var sockets, total int
	for before, now := -1000, 0; now-before > 200; before, now = now, master.info("total_commands_processed") {
		for range 50 {
			check(t, exchange(reader, checkCall, 1))
			stat := "\n" + readFile(t, entry.group+"/memory.stat")
			sock := numberAfter(t, "\nsock ", stat)
			sockets, total = max(sockets, sock), max(total, sock+numberAfter(t, "\nanon ", stat)+numberAfter(t, "\nkernel ", stat))
			time.Sleep(40 * time.Millisecond)
		}
	}
	t.Logf("%d evictions among %d clients, %d of %d keys left; most seen: %d MiB in sockets, %d MiB without the page cache",
		entry.info("evicted_clients"), len(clients), master.keys(), keys, sockets>>20, total>>20)
	if master.keys() < keys*2/5 {
		t.Error("the clients have taken far more than their share of maxmemory")
	}
	master.fill()
	for _, conn := range clients {
		_ = conn.SetDeadline(time.Now())
	}
	sending.Wait()
}

// burstWhileFrozen sends all input while the server cannot react, as when it has used up its CPU quota.
func burstWhileFrozen(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	c.fill()
	var clients []*respclient.Conn
	for range burstClients {
		conn, err := c.dial(6379)
		check(t, err)
		defer conn.Close()
		clients = append(clients, conn)
	}
	check(t, os.WriteFile(c.group+"/cgroup.freeze", []byte("1"), 0))
	pipeline := bytes.Repeat(checkCall, 4000)
	for _, conn := range clients {
		_ = conn.SetDeadline(time.Now().Add(10 * time.Millisecond))
		_, _ = conn.Write(pipeline) // as much as the buffers take
	}
	t.Logf("%d clients have put %d KiB into the sockets", len(clients), c.groupFigure("memory.stat", "sock")>>10)
	check(t, os.WriteFile(c.group+"/cgroup.freeze", []byte("0"), 0))
	c.fill()
}

// unreadAfterQuit leaves the server with sockets that it has closed, and whose output nobody takes.
func unreadAfterQuit(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	c.do("SET", "long", strings.Repeat("x", 1000))
	c.fill()
	pipeline := []byte(strings.Repeat("GET long\r\n", 300) + "QUIT\r\n")
	for range 400 {
		conn, err := c.dial(6379)
		check(t, err)
		defer conn.Close()
		_, err = conn.Write(pipeline)
		check(t, err)
	}
	t.Logf("%d clients evicted, %d connected; %d MiB in sockets",
		c.info("evicted_clients"), c.info("connected_clients"), c.groupFigure("memory.stat", "sock")>>20)
	c.fill()
}

// syncBesideServer has rows that would overfill the container at 2,000 bytes each. The emulator does not
// get through 500,000 of them in 24 minutes.
func syncBesideServer(t *testing.T, s setup, mib int) {
	const rows = 80_000
	check(t, exec.Command("/bin/ip", "link", "set", "lo", "mtu", "65536").Run()) // as within a pod, and far faster to emulate
	c := startContainer(t, s, 0, mib).ready()
	file := []byte("id,plan,cycle\n")
	for i := range rows {
		file = fmt.Appendf(file, "customer-%07d,pro,%d\n", i, 2+i%27)
	}
	command := c.exec("/cellserver", "sync", "--url", "redis://"+c.ip+":6379", "--max-changes", fmt.Sprint(2*rows), "-")
	command.Stdin = bytes.NewReader(file)
	output, err := command.CombinedOutput()
	t.Logf("%s", output[max(0, len(output)-1000):])
	check(t, err)
	if keys := c.keys(); keys < rows {
		t.Errorf("%d keys for %d rows", keys, rows)
	}
}

// restartWithHalf expects that the server is never ready, which is what stops a rollout, and that the
// limit which it asks for keeps all keys.
func restartWithHalf(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	c.fill()
	keys := c.keys()
	c.stop()
	checksums := func() string {
		output, err := exec.Command("/bin/sh", "-c", "find $0 -type f | sort | xargs md5sum", c.dir).Output()
		check(t, err)
		return string(output)
	}
	before := checksums()
	c.resize(mib / 2)
	c.start()
	c.waitFor("the server has ended", func() bool {
		if c.isReady() {
			t.Fatal("the server is ready")
		}
		return c.hasEnded()
	})
	if state := c.server.ProcessState; state.ExitCode() != 1 {
		t.Fatal(state)
	}
	if after := checksums(); after != before {
		t.Errorf("the files were\n%sand are\n%s", before, after)
	}
	needed := numberAfter(t, "Raise the limit to ", c.log())
	t.Logf("it asks for %d MiB", needed)
	if needed > mib*3/2 {
		t.Errorf("the keys have fitted in %d MiB", mib)
	}
	for _, limit := range []int{needed, mib} {
		c.resize(limit)
		c.start()
		if got := c.ready().keys(); got < keys*97/100 {
			t.Errorf("%d of %d keys in %d MiB", got, keys, limit)
		}
		c.stop()
	}
}

func resyncIntoHalf(t *testing.T, s setup, mib int) {
	master := startContainer(t, s, 0, 2*mib).ready()
	master.fill()
	replica := startContainer(t, s, 1, mib, "--replicaof", master.ip, "6379")
	replica.waitFor("it has given up twice", func() bool { return strings.Count(replica.log(), "do not fit") >= 2 })
	if replica.isReady() {
		t.Error("the replica is ready")
	}
	replica.resize(2 * mib)
	replica.ready().waitFor("it has all keys", func() bool { return replica.keys() == master.keys() })
}

// floodOnTmpfs writes three times the container's memory to files that count against it, while snapshots
// and rewrites overlap.
func floodOnTmpfs(t *testing.T, s setup, mib int) {
	const dir = "/tmp/in-memory"
	check(t, os.Mkdir(dir, 0o755))
	check(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, ""))
	c := startContainer(t, s, 0, mib, "--dir", dir, "--save", "1 1").ready()
	const bytesOfFill = 2000 * 900 // at least
	for range 3 * mib << 20 / bytesOfFill {
		c.fill()
	}
	t.Logf("maxmemory is %d MiB, and the files take %d MiB after %d rewrites",
		c.info("maxmemory")>>20, c.groupFigure("memory.stat", "shmem")>>20, c.info("aof_rewrites"))
	keys := c.keys()
	c.stop()
	c.start()
	if got := c.ready().keys(); got < keys*9/10 {
		t.Errorf("%d of %d keys after a restart", got, keys)
	}
}

func resizeWhileRunning(t *testing.T, s setup, mib int) {
	c := startContainer(t, s, 0, mib).ready()
	first := c.info("maxmemory")
	c.resize(48)
	for range 20 {
		c.fill()
	}
	few := c.keys()
	c.resize(mib)
	c.waitFor("maxmemory is as before", func() bool { return c.info("maxmemory") == first })
	c.fill()
	if many := c.keys(); many < 4*few {
		t.Errorf("%d keys in 48 MiB, and %d in %d MiB", few, many, mib)
	}
}
