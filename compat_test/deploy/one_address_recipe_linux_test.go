package deploy_test

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// oneAddressSteps returns the commands that start a node, ask for the status, start HAProxy and make a call.
func oneAddressSteps(t *testing.T) (start, status, balance, call string) {
	t.Helper()
	steps := harness.CodeBlocks(t, "operate/high-availability.md", "Three nodes at one address", 4)
	return steps[0], steps[1], steps[2], steps[3]
}

// startThreeNodes follows the manual's first step, with free ports, and with host(1) to host(3) in place of the
// machines. toLocal makes the same replacements in the later steps and in haproxy.cfg.
func (f *fleet) startThreeNodes(host func(machine int) string) (nodes []*managedNode, toLocal *strings.Replacer) {
	t := f.t
	t.Helper()
	var pairs, metricsPorts []string
	var port, standalonePort, metricsPort int
	for machine := 1; machine <= 3; machine++ {
		// Nodes with addresses of their own all use the same ports, as on the page.
		if machine == 1 || host(machine) == host(1) {
			port, standalonePort, metricsPort = testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)
		}
		n := &managedNode{fleet: f, host: host(machine), dir: filepath.Join(t.TempDir(), "node"), port: port, standalonePort: standalonePort}
		ip, address, metrics := fmt.Sprint("10.0.0.", machine), net.JoinHostPort(n.host, fmt.Sprint(port)), fmt.Sprint(metricsPort)
		pairs = append(pairs, ip+":6379", address, "redis://"+ip, "redis://"+address,
			ip+":6380 port 9121", fmt.Sprintf("%s:%d port %s", n.host, n.standalonePort, metrics))
		nodes, metricsPorts = append(nodes, n), append(metricsPorts, metrics)
	}
	start, _, _, _ := oneAddressSteps(t)
	storePassword, command, _ := strings.Cut(start, "\n")
	for i, n := range nodes {
		f.run(storePassword, "DIR="+n.dir)
		own := strings.NewReplacer(append(pairs, "\\\n", "", `"`, "", "$DIR", n.dir, "$IP", n.host,
			"6380", fmt.Sprint(n.standalonePort), "9121", metricsPorts[i])...)
		n.arguments = append(strings.Fields(own.Replace(command))[1:], "--port", fmt.Sprint(n.port))
		n.start()
	}
	return nodes, strings.NewReplacer(append(pairs, "6400", fmt.Sprint(testenv.FreePort(t)))...)
}

// TestRecipeOneAddress follows the manual on one machine, at 127.0.0.1 to 127.0.0.3: it puts HAProxy in front of
// three nodes, kills the master, and starts it again.
func TestRecipeOneAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	haproxy, f := realredis.Tool(t, "haproxy"), newFleet(t)
	_, status, balance, call := oneAddressSteps(t)
	call = strings.Replace(call, "user:1", "other:1", 1) // the page's key is one of the fleet's, whose calls are counted
	_, toLocal := f.startThreeNodes(func(machine int) string { return fmt.Sprint("127.0.0.", machine) })
	// firstOutput repeats a step until it prints a text, as the reader does.
	firstOutput := func(step, text string) (out string) {
		t.Helper()
		harness.WaitFor(t, step+" prints "+text, func() bool {
			out = f.run(strings.TrimSpace(toLocal.Replace(step)) + " || true")
			return strings.Contains(out, text)
		})
		return out
	}
	firstOutput(status, "All is well")

	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	harness.WriteText(t, path, toLocal.Replace(deployed(t, "haproxy.cfg")))
	proxy := testenv.Command(haproxy, strings.Fields(strings.Replace(balance, "deploy/haproxy.cfg", path, 1))[1:]...)
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	defer proxy.Wait()
	defer proxy.Process.Kill()
	const allowed = "0\n16\n"
	if got, want := firstOutput(call, allowed), allowed+"15\n-1\n3600\n"; got != want {
		t.Fatalf("the first call printed %q, want %q", got, want)
	}

	masters, _ := f.awaitRoles(1, 2)
	master := masters[0]
	master.Logs(fmt.Sprint("\n", master.Command.Process.Pid, ":")) // where the reader finds the process ID
	f.spend()                                                      // which waits for the replicas
	f.lose(master)
	if got, want := firstOutput(call, allowed), allowed+"14\n-1\n"; !strings.HasPrefix(got, want) {
		t.Fatalf("after the failover, the call printed %q, want it to begin with %q", got, want)
	}
	master.start()
	firstOutput(status, "All is well")
	if !master.says("role:slave", "INFO", "replication") {
		t.Error("the killed master has not returned as a replica")
	}
}
