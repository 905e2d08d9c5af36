package deploy_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	upgradingPage   = "operate/upgrading.md"
	replicationPage = "operate/replication.md"
)

type setup string

const (
	oneServer    setup = "one server"
	withReplicas setup = "replicas"
	withSentinel setup = "Sentinel"
	threeNodes   setup = "cluster"
)

// An installation is servers with configuration files, which a test operates by the commands of the manual.
// Only the restart is its own, since the manual leaves that to systemd.
type installation struct {
	*fleet
	setup        setup
	sentinelPort string
	ledgers      []*ledger
	restarts     int // each has left resting keys
}

// TestUpgradingPage goes from the last release to this build and back twice, and then forward again, under
// load. The servers have no settings for persistence.
func TestUpgradingPage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, setup := range []setup{oneServer, withReplicas, withSentinel, threeNodes} {
		t.Run(string(setup), func(t *testing.T) {
			t.Parallel()
			old, current := oldrelease.Server(t, oldrelease.Last), harness.Binary(t, false)
			in := install(t, setup, old)
			in.run(harness.CodeBlocks(t, upgradingPage, "Before you start", 1)[0], "NODE="+in.nodes[0].Address)
			defer in.keepLedgers()()
			for _, binary := range []string{current, old, current, old, current} {
				if binary == old {
					in.checkFiles(old)
				}
				in.restartAll(binary)
			}
			in.restartOnceMore()
			for _, l := range in.ledgers {
				t.Logf("%v: %d calls", l.call, l.answered.Load())
			}
		})
	}
}

func install(t *testing.T, setup setup, binary string) *installation {
	in := &installation{fleet: newFleet(t), setup: setup}
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, fmt.Sprintf("api n 1/36500d window\napi:pro n %d/36500d window\n", ledgerLimit))
	ports := []int{testenv.FreePort(t)}
	if setup != oneServer {
		ports = append(ports, testenv.FreePort(t), testenv.FreePort(t))
	}
	for i, port := range ports {
		n := &managedNode{fleet: in.fleet, dir: t.TempDir(), port: port, program: binary}
		lines := fmt.Sprintf("%sbind 127.0.0.1\nport %d\ndir %s\nshards 2\npolicy-file %s\n", passwordLines, port, n.dir, policies)
		if setup == threeNodes {
			lines += fmt.Sprintf("cluster-enabled yes\ncluster-node-timeout 3000\ncluster-nodes %s %s %s\n",
				testenv.Address(ports[0]), testenv.Address(ports[1]), testenv.Address(ports[2]))
		} else if i > 0 {
			lines += fmt.Sprintln("replicaof 127.0.0.1", ports[0])
		}
		n.arguments = []string{filepath.Join(t.TempDir(), "cellserver.conf")}
		harness.WriteText(t, n.arguments[0], lines)
		n.start()
	}
	for _, n := range in.nodes {
		in.awaitNodes(n)
	}
	switch setup {
	case withSentinel:
		in.startSentinels()
	case threeNodes:
		in.awaitVoters(3)
	}
	return in
}

// startSentinels starts three. Their quorum is out of reach, so that a busy machine causes no failover.
func (in *installation) startSentinels() {
	for range 3 {
		address := realredis.StartSentinel(in.t,
			fmt.Sprintf("sentinel monitor limiter 127.0.0.1 %d 4", in.nodes[0].port),
			"sentinel auth-pass limiter "+in.password,
			"sentinel down-after-milliseconds limiter 2000",
			"sentinel failover-timeout limiter 10000",
		).Address
		_, in.sentinelPort, _ = strings.Cut(address, ":")
	}
}

// keepLedgers calls on a budget of an assigned plan and on a plain limit, until stop is called.
func (in *installation) keepLedgers() (stop func()) {
	master, _ := in.roles()
	master.do("CL.ASSIGN", "acme", "PLAN", "pro")
	in.ledgers = []*ledger{
		{call: []any{"CL.CHECK", "acme", "api", 1}},
		{call: []any{"CL.THROTTLE", "user", "WINDOW", ledgerLimit, 36500 * 86400}},
	}
	var clients []*redis.Client
	for _, n := range in.nodes {
		client := redis.NewClient(&redis.Options{
			Addr: n.Address, Password: in.password, MaxRetries: -1, DialerRetries: 1, ReadTimeout: harness.Patience,
		})
		in.t.Cleanup(func() { client.Close() })
		clients = append(clients, client)
	}
	ctx, cancel := context.WithCancel(in.t.Context())
	var running sync.WaitGroup
	for _, l := range in.ledgers {
		running.Go(func() { l.run(ctx, in.t, clients) })
	}
	in.awaitCalls()
	return func() {
		cancel()
		running.Wait()
	}
}

func (in *installation) awaitCalls() {
	for _, l := range in.ledgers {
		want := l.answered.Load() + 10
		harness.WaitFor(in.t, "calls are answered", func() bool { return l.answered.Load() >= want })
	}
}

// roles fails unless there is exactly one master.
func (in *installation) roles() (master *managedNode, replicas []*managedNode) {
	in.t.Helper()
	isMaster := func(n *managedNode) bool { return n.says("role:master", "INFO", "replication") }
	replicas = slices.DeleteFunc(slices.Clone(in.nodes), isMaster)
	if len(replicas) != len(in.nodes)-1 {
		in.t.Fatalf("%d of %d servers are replicas", len(replicas), len(in.nodes))
	}
	return in.nodes[slices.IndexFunc(in.nodes, isMaster)], replicas
}

func (in *installation) checkFiles(binary string) {
	check := strings.Replace(harness.CodeBlocks(in.t, upgradingPage, "Going back", 1)[0], "sudo ", "", 1)
	for _, n := range in.nodes {
		in.wantOutput("the configuration is valid", check, "BINARY="+binary, "CONFIG="+n.arguments[0])
	}
}

func (in *installation) awaitNodes(n *managedNode) {
	in.run(harness.CodeBlocks(in.t, upgradingPage, "Restarting a server", 2)[1], "NODE="+n.Address)
}

func (in *installation) restart(n *managedNode, binary string) {
	in.addRestingKeys()
	n.Stop(syscall.SIGTERM)
	n.program = binary
	n.start()
	in.awaitNodes(n)
	in.awaitCalls()
	in.checkRestingKeys()
}

// addRestingKeys changes keys just before a restart and never again, so that they have to come through all later files.
func (in *installation) addRestingKeys() {
	master, _ := in.roles()
	id := fmt.Sprint("resting", in.restarts)
	in.restarts++
	master.do("CL.ASSIGN", id, "PLAN", "pro")
	master.do("CL.CHECK", id, "api", 7)
	master.do("CL.THROTTLE", id+":bucket", 9, 1, 86400, 7)
	master.do("SET", id+":kept", "text")
	master.do("SET", id+":deleted", "text")
	master.do("DEL", id+":deleted")
}

func (in *installation) checkRestingKeys() {
	master, _ := in.roles()
	for i := range in.restarts {
		id := fmt.Sprint("resting", i)
		for command, want := range map[string]string{
			"CL.CHECK " + id + " api 0":                 fmt.Sprint(" ", ledgerLimit, ledgerLimit-7, " "),
			"CL.THROTTLE " + id + ":bucket 9 1 86400 0": "[0 10 3 ",
			"GET " + id + ":kept":                       "text",
			"EXISTS " + id + ":deleted":                 "0",
		} {
			var words []any
			for word := range strings.FieldsSeq(command) {
				words = append(words, word)
			}
			if got := master.do(words...); !strings.Contains(got, want) {
				in.t.Fatalf("after restart %d, %s gets %s, want %q in it", in.restarts, command, got, want)
			}
		}
	}
}

func (in *installation) restartAll(binary string) {
	master, replicas := in.roles()
	if in.setup == threeNodes { // the page leaves the order open, and this one has the most handovers
		master, replicas = replicas[1], []*managedNode{master, replicas[0]}
	}
	for _, n := range replicas {
		in.restart(n, binary)
	}
	switch in.setup {
	case withReplicas:
		in.failOver(master, replicas[0], replicas[1])
	case withSentinel:
		in.failOverBySentinel(master)
	}
	in.restart(master, binary)
}

// restartOnceMore shows that every server has saved its role and its keys.
func (in *installation) restartOnceMore() {
	for _, n := range in.nodes {
		in.restart(n, n.program)
		in.roles()
	}
}

// atMachines puts servers in the place of the page's 10.0.0.1, 10.0.0.2 and so on.
func atMachines(commands string, nodes ...*managedNode) string {
	for i, n := range nodes {
		machine := fmt.Sprint("10.0.0.", i+1)
		commands = strings.NewReplacer("-h "+machine, fmt.Sprint("-p ", n.port), machine+" 6379", fmt.Sprint("127.0.0.1 ", n.port)).Replace(commands)
	}
	return commands
}

func (in *installation) wantAllOK(commands string) {
	in.t.Helper()
	if out := in.run(commands); out != strings.Repeat("OK\n", strings.Count(commands, "redis-cli")) {
		in.t.Fatalf("%s\nprinted %s", commands, out)
	}
}

func (in *installation) failOver(master, next, other *managedNode) {
	steps := harness.CodeBlocks(in.t, replicationPage, "Without Sentinel", 4)
	for i := range steps {
		steps[i] = atMachines(steps[i], master, next, other)
	}
	harness.WaitFor(in.t, "the replica has taken over", func() bool {
		in.wantAllOK(steps[0])
		var info string
		harness.WaitFor(in.t, "the failover has ended", func() bool {
			info = in.run(steps[1])
			return strings.Contains(info, "master_failover_state:no-failover")
		})
		return strings.Contains(info, "role:slave")
	})
	in.wantAllOK(steps[2] + steps[3])
}

func (in *installation) failOverBySentinel(master *managedNode) {
	steps := harness.CodeBlocks(in.t, replicationPage, "With Sentinel", 4)
	askSentinel := func(step string) string {
		return in.run("unset REDISCLI_AUTH\n" + strings.Replace(step, "26379", in.sentinelPort, 1))
	}
	harness.WaitFor(in.t, "the Sentinel begins a failover", func() bool {
		if in.run(atMachines(steps[0], master)) == "OK\n2\n" && askSentinel(steps[1]) == "OK\n" {
			return true
		}
		master.do("CLIENT", "UNPAUSE")
		return false
	})
	var next *managedNode
	harness.WaitFor(in.t, "the Sentinel names another server", func() bool {
		named := askSentinel(steps[2])
		next = in.nodes[slices.IndexFunc(in.nodes, func(n *managedNode) bool { return named == fmt.Sprintf("127.0.0.1\n%d\n", n.port) })]
		return next != master
	})
	in.wantAllOK(atMachines(steps[3], master, next))
}
