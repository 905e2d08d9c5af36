package clients_test

import (
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// An example is a web application in a folder of examples/. All these examples follow the same
// conventions, so that one test can run them:
//
//   - GET / is limited by CL.THROTTLE with the key "api:" and the client's address or IPv6 prefix, and the
//     numbers 15, 30 and 60.
//   - The login is in the settings CELLSERVER_USER and CELLSERVER_PASSWORD.
//   - The address is in a setting too. Only the example for .NET has it in its code, where the nodes are 10.0.0.1:6379
//     to 10.0.0.3:6379, and cellserver:6380 is a balancer of their standalone ports.
type example struct {
	folder string // its name in examples/
	// build makes a program of a copy of the folder, which has the test's rate. Several instances of it run at once.
	build func(t *testing.T, folder string) launcher
	// addressSetting names the setting for the standalone port's address, or for the list of nodes.
	addressSetting string
	// plainSetting returns the setting for a single server on a local port. It is nil if no setting can choose one.
	plainSetting func(port string) string
	// isStandalone is set if it connects to the standalone port.
	isStandalone bool
	// proxySetting is what the error about an unlisted proxy names.
	proxySetting string
	// listProxies returns the settings that trust a network, or no proxy if it is empty. It is nil if that takes code.
	listProxies func(network string) []string

	// These are what examples/README.md promises for a request that the server does not decide.
	outageStatus int
	timeout      time.Duration // the longest wait
	warning      string        // a text in the application's output
}

const (
	exampleBurst = 16
	// examplePeriod is the seconds in which a token comes back. It replaces the examples' rate, so that counts stay exact.
	examplePeriod = 3600
	// recoveryTime is how long a client may take to find a master that is serving. It is well below
	// the minute after which some clients give up a dead connection by default.
	recoveryTime = 20 * time.Second
	// busyMachineDelay is what a busy machine may add to an example's timeout.
	busyMachineDelay = 2 * time.Second
	// outageRequests is how many requests overlap in an outage.
	outageRequests = 12
)

// An exampleRun is two instances of an example in front of three nodes.
type exampleRun struct {
	example
	cluster *portCluster
	program launcher     // knows no server
	command launcher     // the program with the settings for the cluster
	busy    *application // gets requests during each change
	idle    *application // gets none until the change is over
	blocked string       // a caller who has no tokens left
}

// testExample takes an example through the changes of a cluster. Its caller must not be parallel,
// because the example keeps its own timeout.
func testExample(t *testing.T, e example) {
	testenv.SkipUnlessAll(t)
	r := newExampleRun(t, e)
	r.busy, r.idle = r.start(t), r.start(t)
	step(t, "start before the servers", r.startBeforeServers)
	step(t, "429", r.useUpLimit)
	t.Run("forwarding headers", r.ignoreHeaders)
	t.Run("unlisted proxy", r.rejectUnlistedProxy)
	if e.listProxies != nil {
		t.Run("listed proxy", r.trustListedProxy)
	}
	t.Run("IPv6", r.countIPv6)
	t.Run("mapped IPv4", r.countMappedIPv4)
	t.Run("rejected login", r.rejectLogins)
	t.Run("missing permission", r.denyCommand)
	if e.addressSetting != "" {
		t.Run("wrong server", r.rejectWrongServers)
	}
	if e.plainSetting != nil {
		t.Run("plain server", r.usePlainServer)
	}
	step(t, "CLUSTER FAILOVER", func(t *testing.T) { r.repeatHandover(t, r.failOver) })
	step(t, "stopped master", func(t *testing.T) { r.repeatHandover(t, r.stopMaster) })
	step(t, "killed master", r.killMaster)
	// On the standalone port, level all leaves a hung master to TestStandalonePort, and the timeout to the next step.
	if testenv.Heavy() || !e.isStandalone {
		step(t, "hung master", r.hangMaster)
	}
	step(t, "hung servers", r.hangServers)
	step(t, "killed servers", r.killServers)
}

// newExampleRun builds an example for three nodes that have not started yet.
func newExampleRun(t *testing.T, e example) *exampleRun {
	r := &exampleRun{example: e, cluster: newChartCluster(t), blocked: newCaller()}
	to := exampleAddresses{standalone: r.cluster.startBalancer(t).address}
	for _, n := range r.cluster.nodes {
		to.nodes = append(to.nodes, testenv.Address(n.Port))
	}
	r.program = e.build(t, e.copyFiles(t, to))
	r.command = e.connect(r.program, to)
	return r
}

func (r *exampleRun) start(t *testing.T) *application {
	return startApplication(t, r.command, usualLaunch())
}

// step runs a subtest, and ends the test if it fails: each step needs the cluster and its clients to have come through the last.
func step(t *testing.T, name string, take func(*testing.T)) {
	if !t.Run(name, take) {
		t.FailNow()
	}
}

// exampleAddresses are the two ways to reach the test's nodes.
type exampleAddresses struct {
	standalone string
	nodes      []string
}

// connect adds the settings for the address and the user to those of each launch.
func (e example) connect(program launcher, to exampleAddresses) launcher {
	settings := []string{"CELLSERVER_USER=app"}
	if e.addressSetting != "" {
		address := strings.Join(to.nodes, ",")
		if e.isStandalone {
			address = to.standalone
		}
		settings = append(settings, e.addressSetting+"="+address)
	}
	return func(l launch) []string {
		l.settings = slices.Concat(settings, l.settings)
		return program(l)
	}
}

var (
	exampleRate = regexp.MustCompile(`\b15(\W{1,4})30(\W{1,4})60\b`)
	exampleNode = regexp.MustCompile(`10\.0\.0\.[1-9]`)
)

// copyFiles returns a copy of the example's folder with the test's rate, so that no build writes into the checkout. If the
// example has no setting for its address, the copy has the test's addresses too.
func (e example) copyFiles(t *testing.T, to exampleAddresses) (folder string) {
	var addresses []string
	if e.addressSetting == "" {
		addresses = []string{"cellserver:6380", to.standalone}
		for i, node := range to.nodes {
			addresses = append(addresses, "10.0.0."+strconv.Itoa(i+1)+":6379", node)
		}
	}
	source, folder, rates := filepath.Join("../../examples", e.folder), t.TempDir(), 0
	err := fs.WalkDir(os.DirFS(source), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if slices.Contains([]string{"target", "bin", "obj"}, name) {
			return fs.SkipDir // somebody has built the example in the checkout
		}
		if entry.IsDir() {
			return os.MkdirAll(filepath.Join(folder, name), 0o700)
		}
		text := harness.ReadText(t, filepath.Join(source, name))
		rates += len(exampleRate.FindAllString(text, -1))
		text = exampleRate.ReplaceAllString(text, "15${1}1${2}"+strconv.Itoa(examplePeriod))
		text = strings.NewReplacer(addresses...).Replace(text)
		if e.addressSetting == "" && exampleNode.MatchString(text) {
			t.Fatalf("%s/%s has an address that the test cannot replace", source, name)
		}
		return os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	if rates != 1 {
		t.Fatalf("%s has the numbers 15, 30 and 60 in %d places, want 1", source, rates)
	}
	return folder
}

// usePlainServer is a user's first try, with a single server and no login.
func (r *exampleRun) usePlainServer(t *testing.T) {
	server, caller := harness.Start(t), newCaller()
	harness.Throttle(t, harness.GoRedis(t, server, nil), "api:"+caller, exampleBurst-1, 1, examplePeriod, exampleBurst)
	l := usualLaunch()
	_, port, _ := net.SplitHostPort(server.Address)
	l.settings = []string{r.plainSetting(port)}
	a := startApplication(t, r.program, l)
	a.awaitAnswer(t, caller)
	a.awaitRefusals(t, caller)
	if got := a.get(newCaller()); got.status != http.StatusOK {
		t.Errorf("another caller: got %+v, want 200", got)
	}
}

func (r *exampleRun) startBeforeServers(t *testing.T) {
	r.busy.awaitAnswer(t, r.blocked)
	r.idle.awaitAnswer(t, r.blocked)
	r.wantOutage(t, r.busy)
	r.cluster.startAll(t)
	for _, a := range []*application{r.busy, r.idle} {
		caller := newCaller()
		r.used(t, caller, exampleBurst)
		a.awaitRefusals(t, caller)
	}
}

// useUpLimit also shows that the instances share the limit.
func (r *exampleRun) useUpLimit(t *testing.T) {
	r.blocked = newCaller() // a client may have delivered calls that it had queued during the outage
	began := time.Now()
	for i := range exampleBurst {
		if got := []*application{r.busy, r.idle}[i%2].get(r.blocked); got.status != http.StatusOK || got.retryAfter != "" {
			t.Fatalf("request %d: got %+v, want 200 without Retry-After", i+1, got)
		}
	}
	got := r.busy.get(r.blocked)
	seconds, _ := strconv.Atoi(got.retryAfter) // 0 is wrong too
	earliest := examplePeriod - int(time.Since(began).Seconds()) - 1
	if got.status != http.StatusTooManyRequests || seconds < earliest || seconds > examplePeriod {
		t.Fatalf("over the limit: got %+v, want 429 with a Retry-After of %d to %d", got, earliest, examplePeriod)
	}
	if got := r.busy.get(newCaller()); got.status != http.StatusOK {
		t.Fatalf("another caller: got %+v, want 200", got)
	}
}

// used takes tokens from a caller, and returns how many the server has counted in all.
func (r *exampleRun) used(t *testing.T, caller string, take int) int {
	reply := harness.Throttle(t, r.cluster.master(t).Client, "api:"+caller, exampleBurst-1, 1, examplePeriod, take)
	return int(reply[1] - reply[2])
}

// repeatHandover wants every request to be decided and counted once. A busy machine can hold any
// request past the example's timeout, so one handover in which that happens is repeated.
func (r *exampleRun) repeatHandover(t *testing.T, handOver func(*testing.T, *traffic)) {
	var requests, errors int
	var longestWait time.Duration
	mayRepeat := true
	for left := testenv.Size(1, 10); left > 0; left-- {
		warnings := r.busy.logged(t, r.warning)
		load := startTraffic(t, r.busy, r.blocked)
		handOver(t, load)
		load.awaitDecisions(t)
		load.stop()
		warnings = r.busy.logged(t, r.warning) - warnings
		requests, errors, longestWait = requests+load.requests, errors+max(warnings, len(load.wrong)), max(longestWait, load.longestWait)

		faults := load.faults(func(caller string) int { return r.used(t, caller, 0) })
		if warnings > 0 {
			faults = append(faults, "the application has logged "+strconv.Itoa(warnings)+" errors")
		}
		if len(faults) > 0 && load.longestWait >= r.timeout && mayRepeat {
			t.Logf("repeating a handover in which a request took %v: %.500q", load.longestWait, faults)
			left, mayRepeat = left+1, false
		} else if len(faults) > 0 {
			t.Errorf("%.1000s", strings.Join(faults, "\n"))
		}
	}
	t.Logf("%d requests, %d errors, longest wait %v", requests, errors, longestWait.Round(time.Millisecond))
}

func (r *exampleRun) failOver(t *testing.T, _ *traffic) {
	r.cluster.handOver(t, r.cluster.fromMaster(t)[1])
	r.idle.awaitRefusals(t, r.blocked)
}

// stopMaster keeps the node down until both instances have found the new master without its help.
func (r *exampleRun) stopMaster(t *testing.T, load *traffic) {
	master := r.cluster.master(t)
	master.Stop(syscall.SIGTERM)
	load.awaitDecisions(t)
	r.idle.awaitRefusals(t, r.blocked)
	r.cluster.start(master)
	r.cluster.awaitReady(t)
}

func (r *exampleRun) killMaster(t *testing.T) {
	r.cluster.start(r.loseMaster(t, (*portNode).Kill))
	r.cluster.awaitReady(t)
}

// hangMaster leaves the connections open, as a machine does that has lost power.
func (r *exampleRun) hangMaster(t *testing.T) {
	master := r.loseMaster(t, func(n *portNode) {
		n.unlisted.Store(true)
		n.Suspend(t)
	})
	master.Resume(t)
	master.unlisted.Store(false)
	r.cluster.awaitReady(t)
}

// loseMaster returns the old master once both instances work without it.
func (r *exampleRun) loseMaster(t *testing.T, fail func(*portNode)) *portNode {
	load, nodes := startTraffic(t, r.busy, r.blocked), r.cluster.fromMaster(t)
	failed := time.Now()
	fail(nodes[0])
	awaitTakeover(t, nodes[1:])
	replaced := time.Since(failed)
	load.awaitDecisions(t)
	load.stop()
	t.Logf("a new master after %v, decisions after %v, longest wait %v",
		replaced.Round(time.Millisecond), time.Since(failed).Round(time.Millisecond), load.longestWait.Round(time.Millisecond))
	for _, got := range load.wrong {
		if got.status != r.outageStatus {
			t.Fatalf("without a master: got %+v, want %d", got, r.outageStatus)
		}
	}
	if load.longestWait > r.timeout+busyMachineDelay {
		t.Errorf("without a master, a request took %v, want at most %v", load.longestWait, r.timeout)
	}
	r.idle.awaitRefusals(t, r.blocked)
	return nodes[0]
}

// hangServers is the outage that only a timeout reveals. Two more instances start during it: a client
// takes another path before its first connection, and a check of the login at the start would see nothing.
func (r *exampleRun) hangServers(t *testing.T) {
	for _, n := range r.cluster.nodes {
		n.Suspend(t)
	}
	r.wantOutage(t, r.busy)
	late := r.start(t)
	late.awaitAnswer(t, r.blocked)
	r.wantOutage(t, late)
	mistaken := r.startWith(t, wrongPassword)
	mistaken.awaitAnswer(t, r.blocked)
	for _, n := range r.cluster.nodes {
		n.Resume(t)
	}
	r.cluster.awaitReady(t)
	r.busy.awaitRefusals(t, r.blocked)
	late.awaitRefusals(t, r.blocked)
	harness.Eventually(t, "the instance with a wrong password fails", recoveryTime, func() bool {
		return mistaken.hasEnded() || mistaken.get(newCaller()).status >= http.StatusInternalServerError
	})
}

func (r *exampleRun) killServers(t *testing.T) {
	for _, n := range r.cluster.nodes {
		n.Kill()
	}
	r.wantOutage(t, r.busy)
	r.cluster.startAll(t)
	r.busy.awaitRefusals(t, r.blocked)
	r.idle.awaitRefusals(t, r.blocked)
}

// wantOutage sends overlapping requests, none of which may wait for the timeouts of the others. It asks
// twice, because a client that knows of the outage takes another path.
func (r *exampleRun) wantOutage(t *testing.T, a *application) {
	t.Helper()
	warnings := a.logged(t, r.warning)
	for range 2 {
		var sending sync.WaitGroup
		answers := make([]answer, outageRequests)
		for i := range answers {
			sending.Go(func() { answers[i] = a.get(r.blocked) })
			time.Sleep(20 * time.Millisecond) // a worker of PHP's server accepts all connections that arrive together
		}
		sending.Wait()
		var longestWait time.Duration
		for _, got := range answers {
			longestWait = max(longestWait, got.wait)
			if got.status != r.outageStatus || got.wait > r.timeout+busyMachineDelay {
				t.Errorf("in an outage: got %+v, want %d within %v", got, r.outageStatus, r.timeout)
			}
		}
		t.Logf("in the outage: longest wait %v", longestWait.Round(time.Millisecond))
	}
	harness.WaitFor(t, "the application logs "+r.warning, func() bool { return a.logged(t, r.warning) > warnings })
}
