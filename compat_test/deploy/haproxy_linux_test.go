package deploy_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFromOneServerToHAProxy turns a server into three as the manual says, with its old port as the
// standalone-port. It puts the shipped HAProxy file in front of them, and freezes the master.
func TestFromOneServerToHAProxy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	haproxy, f := realredis.Tool(t, "haproxy"), newFleet(t)
	common := []string{"--appendonly", "yes", "--requirepass", firstPassword}
	single, calls := f.add(t.TempDir(), common...), int64(0)
	call := func(address string) {
		t.Helper()
		var reply []int64
		harness.WaitFor(t, "a decision at "+address, func() bool {
			client := f.connect(address)
			defer client.Close()
			reply, _ = client.Do(t.Context(), "CL.THROTTLE", "k", 99, 1, 3600).Int64Slice()
			return reply != nil
		})
		calls++
		if reply[2] != 100-calls {
			t.Fatalf("call %d at %s: %v", calls, address, reply)
		}
	}
	call(single.Address)
	f.lose(single)

	var nodes []*managedNode
	list := []string{"--cluster-enabled", "yes", "--cluster-node-timeout", "3000", "--cluster-nodes"}
	for i := range 3 {
		nodes = append(nodes, &managedNode{fleet: f, dir: t.TempDir(), port: testenv.FreePort(t), standalonePort: testenv.FreePort(t)})
		list = append(list, testenv.Address(nodes[i].port))
	}
	nodes[0].dir, nodes[0].standalonePort = single.dir, single.port
	front := testenv.Address(testenv.FreePort(t))
	pairs := []string{"127.0.0.1:6400", front}
	for i, n := range slices.Backward(nodes) {
		metrics := fmt.Sprint(testenv.FreePort(t))
		n.arguments = slices.Concat(common, list, []string{
			"--bind", "127.0.0.1", "--dir", n.dir, "--port", fmt.Sprint(n.port), "--standalone-port", fmt.Sprint(n.standalonePort), "--metrics-port", metrics,
		})
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:6380 port 9121", i+1), testenv.Address(n.standalonePort)+" port "+metrics)
		n.start()
	}
	f.awaitRoles(1, 2)
	f.awaitVoters(3)
	nodes[1].do("CLUSTER", "FAILOVER")
	f.awaitRoles(1, 2)
	call(single.Address)
	f.spend() // which waits for the replicas

	path, text := filepath.Join(t.TempDir(), "haproxy.cfg"), strings.NewReplacer(pairs...).Replace(deployed(t, "haproxy.cfg"))
	if strings.Contains(text, "10.0.0.") {
		t.Fatalf("an address is not replaced:\n%s", text)
	}
	harness.WriteText(t, path, text)
	proxy := testenv.Command(haproxy, "-f", path)
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	defer proxy.Wait()
	defer proxy.Process.Kill()
	var conns []net.Conn
	harness.WaitFor(t, "each node has two connections", func() bool {
		if conn, err := net.Dial("tcp", front); err == nil && harness.Pipeline(conn, "AUTH "+firstPassword+"\r\n", 1) == nil {
			conns = append(conns, conn)
		}
		return len(conns) == 6
	})
	frozen := time.Now()
	if err := nodes[1].Command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for _, conn := range conns {
		_ = conn.SetDeadline(time.Now().Add(harness.Patience))
		if _, err := io.ReadAll(conn); os.IsTimeout(err) {
			t.Fatal("a connection to the frozen master stays open")
		}
		conn.Close()
	}
	for range conns {
		call(front)
	}
	t.Logf("all clients were answered again after %v", time.Since(frozen))
}
