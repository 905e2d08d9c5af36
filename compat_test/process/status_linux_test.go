package process_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A fault is a list of commands, each after the nodes that get it. "app" changes the application.
type fault struct {
	name, breaks, mends string
	kind, text          string // of the problem; "": there is none
	needsCluster        bool
}

const scriptSHA = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // of "return 1"

var faults = []fault{
	{name: "none", needsCluster: true},
	{name: "typos", breaks: "master CL.CHEK a api 1; master CL.CHECK a aip 1; master AUTH app secret-typo; master SELECT 99"},
	{name: "reloaded script", breaks: "app EVALSHA " + scriptSHA + " 1 k; calls; master SCRIPT LOAD return\u00a01"},
	{name: "harmless differences", breaks: "replica CONFIG SET replica-priority 0 timeout 500; replicas ACL SETUSER more on >secret-m", needsCluster: true},
	{"unknown policy", "app CL.CHECK a aip 1", "app CL.CHECK a api 1", "errors", "unknown policy 'aip'", false},
	{"lost script", "app EVALSHA " + scriptSHA + " 1 k", "master SCRIPT LOAD return\u00a01", "errors", "NOSCRIPT", false},
	{"wrong password", "all ACL SETUSER app resetpass >secret-b", "all ACL SETUSER app >secret-a", "login", `user "app"`, false},
	{"permission", "all ACL SETUSER app -cl.check", "all ACL SETUSER app +cl.check", "errors", "+cl.check", false},
	{"unknown command", "app ZADD k 1 a", "app CL.CHECK a api 1", "errors", `name "shop"`, false},
	{"wrong type", "app CL.ACQUIRE k 1 900000 me; calls; app CL.THROTTLE k 1 1 1", "app CL.THROTTLE l 1 1 1", "errors", "WRONGTYPE", false},
	{"pause", "master CLIENT PAUSE 900000 WRITE", "master CLIENT UNPAUSE", "paused", "CLIENT UNPAUSE", false},
	{"too few replicas", "all CONFIG SET min-replicas-to-write 3", "all CONFIG SET min-replicas-to-write 0", "not_ready", "replicas", false},
	{"password on the master", "all ACL SETUSER app resetpass >secret-b; master ACL SETUSER app >secret-a", "replicas ACL SETUSER app >secret-a",
		"users_differ", "the user app has another password", true},
	{"user off", "replicas ACL SETUSER app off", "replicas ACL SETUSER app on", "users_differ", "missing or off", true},
	{"rights on the master", "replicas ACL SETUSER app -cl.check", "replicas ACL SETUSER app +cl.check", "users_differ", "other permissions", true},
	{"priority", "replicas CONFIG SET replica-priority 0", "replica CONFIG SET replica-priority 5", "no_failover", "replica-priority", true},
	{"all replicas required", "all CONFIG SET min-replicas-to-write 2", "all CONFIG SET min-replicas-to-write 1", "no_failover", "NOREPLICAS", true},
	{"masterauth", "master CONFIG SET masterauth secret-x", "master CONFIG SET masterauth secret-n", "masterauth", "Correct its masterauth", true},
	{"dead replica", "replica stop", "replica continue", "down", "does not answer", true},
}

type testNode struct {
	*harness.Process
	admin         *redis.Client
	port, webPort string // the first is the application's
}

// A deployment is one server or three nodes, with an application.
type deployment struct {
	t     *testing.T
	nodes []*testNode // the master first
	db    int
	call  string
}

func deploy(t *testing.T, size, db int) *deployment {
	d := &deployment{t: t, db: db, call: "CL.CHECK a api 1"}
	var ports []int
	list := []string{"--cluster-node-timeout", "2000", "--cluster-nodes"}
	for i := range size {
		ports = append(ports, testenv.FreePort(t))
		list = append(list, testenv.Address(ports[i]))
	}
	for _, port := range ports {
		n := &testNode{port: fmt.Sprint(port), webPort: fmt.Sprint(testenv.FreePort(t))}
		args := append(withSupportUser(t), strings.Fields("--requirepass secret-n --masterauth secret-n --shards 2 --maxmemory 200mb "+
			"--metrics-port "+n.webPort+" --user app on >secret-a "+harness.ShippedUsers(t)["app"])...)
		if size == 1 {
			n.Process = harness.StartAs(t, false, port, args...)
		} else {
			n.port = fmt.Sprint(testenv.FreePort(t))
			n.Process = harness.StartNode(t, t.TempDir(), port, slices.Concat(args, list, []string{"--standalone-port", n.port})...)
		}
		t.Cleanup(n.Kill)
		n.admin = harness.GoRedis(t, n.Process, func(o *redis.Options) { o.Password = "secret-n" })
		d.nodes = append(d.nodes, n)
	}
	return d
}

func (d *deployment) findMaster() {
	i := slices.IndexFunc(d.nodes, func(n *testNode) bool {
		return strings.Contains(n.admin.Info(d.t.Context(), "replication").Val(), "role:master")
	})
	d.nodes[0], d.nodes[max(0, i)] = d.nodes[max(0, i)], d.nodes[0]
}

func (d *deployment) apply(steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		to, command, _ := strings.Cut(step, " ")
		switch to {
		case "app":
			d.call = command
		case "calls":
			d.decides(d.nodes[:1])
		}
		for _, n := range map[string][]*testNode{"all": d.nodes, "master": d.nodes[:1], "replicas": d.nodes[1:], "replica": d.nodes[len(d.nodes)-1:]}[to] {
			if signal, is := map[string]syscall.Signal{"stop": syscall.SIGSTOP, "continue": syscall.SIGCONT}[command]; is {
				_ = n.Command.Process.Signal(signal)
			} else if err := n.admin.Do(d.t.Context(), wordsOf(command)...).Err(); err != nil {
				d.t.Log(step, err)
			}
		}
	}
}

// decides reports whether a new process of the application gets its decisions at each of the nodes.
func (d *deployment) decides(nodes []*testNode) bool {
	for _, n := range nodes {
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + n.port, Username: "app", Password: "secret-a", DB: d.db,
			ClientName: "shop", MaxRetries: -1, ReadTimeout: time.Second})
		decided := make([]bool, 5)
		var calls sync.WaitGroup
		for i := range decided {
			calls.Go(func() { decided[i] = client.Do(d.t.Context(), wordsOf(d.call)...).Err() == nil })
		}
		calls.Wait()
		client.Close()
		if slices.Contains(decided, false) {
			return false
		}
	}
	return true
}

// works reports whether calls get decisions now, while the master is gone, and when it is back.
func (d *deployment) works(timeout time.Duration) bool {
	soon := func(nodes []*testNode) bool {
		for end := time.Now().Add(timeout); !d.decides(nodes); time.Sleep(200 * time.Millisecond) {
			if time.Now().After(end) {
				return false
			}
		}
		return true
	}
	if works := soon(d.nodes[:1]); !works || len(d.nodes) == 1 {
		return works
	}
	old := d.nodes[0]
	(&harness.StoreNode{Process: old.Process}).Suspend(d.t)
	if !soon(d.nodes[1:]) {
		return false
	}
	d.apply("master continue")
	return soon(d.nodes)
}

var secretOrHash = regexp.MustCompile(`secret-|[0-9a-f]{64}`)

// awaitVerdict makes calls until status, the metrics and each console have the problem, or none at all.
// It returns all kinds that status has reported on the way.
func (d *deployment) awaitVerdict(kind, text string) (seen []string) {
	d.t.Helper()
	for end := time.Now().Add(time.Minute + harness.Patience); ; { // errors count for a minute
		d.decides(d.nodes[:1])
		code, out, _ := harness.ExitCode(d.t, "status", "--json", "--timeout", "1s", "--url", "redis://support:s@"+d.nodes[0].Address)
		var report struct{ Problems []problem.Problem }
		if err := json.Unmarshal([]byte(out), &report); err != nil || secretOrHash.MatchString(out) {
			d.t.Fatal(err, out)
		}
		agree := code == 0 && kind == ""
		for _, p := range report.Problems {
			seen = append(seen, p.Kind)
			agree = agree || code == 1 && p.Kind == kind && strings.Contains(p.Text+p.Remedy, text)
		}
		_, metrics := harness.AskGate("GET", "http://127.0.0.1:"+d.nodes[0].webPort+"/metrics", "")
		alerts := strings.Join(regexp.MustCompile(`cellserver_problems\{.* 1`).FindAllString(metrics, -1), "")
		agree = agree && (kind == "down" || strings.Contains(alerts, kind) && (alerts == "") == (kind == ""))
		for _, n := range d.nodes[:min(2, len(d.nodes))] {
			_, header := harness.AskGate("GET", "http://127.0.0.1:"+n.webPort+"/problems", "", "Cellserver-Sign-In", "Password=secret-n")
			agree, out = agree && strings.Contains(header, kind) && strings.HasPrefix(header, "[]") == (kind == ""), out+header
		}
		if agree {
			return seen
		} else if time.Now().After(end) {
			d.t.Fatalf("want the problem %q with %q, got\n%s%s", kind, text, out, alerts)
		}
	}
}

// TestStatusAgreesWithCalls: status finds a problem exactly if real calls fail, now or in a failover. The
// seed chooses the deployment, and whether the fault is mended first.
func TestStatusAgreesWithCalls(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	var all sync.WaitGroup
	running := make(chan struct{}, 5) // the cases mostly wait, so they need not have a core each
	for i, f := range faults {
		all.Go(func() {
			running <- struct{}{}
			defer func() { <-running }()
			t.Run(f.name, func(t *testing.T) { tryFault(t, f, rand.New(rand.NewPCG(*questionSeed, uint64(i)))) })
		})
	}
	all.Wait()
}

func tryFault(t *testing.T, f fault, random *rand.Rand) {
	size := 1
	if f.needsCluster || random.IntN(3) == 0 {
		size = 3
	}
	d := deploy(t, size, random.IntN(3))
	harness.WaitFor(t, "all nodes serve", func() bool { return d.decides(d.nodes) })
	d.awaitVerdict("", "")
	d.findMaster()
	d.apply(f.breaks)
	seen := d.awaitVerdict(f.kind, f.text)
	if f.kind == "" && size == 1 && (slices.Contains(seen, "errors") || slices.Contains(seen, "login")) {
		t.Errorf("a false alarm: %q", seen)
	}
	if f.kind != "" && random.IntN(2) == 0 {
		if d.works(time.Duration(size-1) * 3 * time.Second) {
			t.Error("calls work in spite of the problem")
		}
		return
	}
	d.apply(f.mends)
	d.awaitVerdict("", "")
	d.findMaster()
	if !d.works(harness.Patience) {
		t.Error("all was well, but calls fail")
	}
}

func TestStatusComparesAMasterWithItsReplica(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := harness.Start(t, "--sync-replicas", "1", "--save", "", "--user", "node", "on", ">n", "+@all")
	host, port, _ := strings.Cut(master.Address, ":")
	replica := harness.Start(t, "--replicaof", host, port, "--databases", "16")
	at := terminal{t, "redis://" + replica.Address}
	at.await("status", 1, "1 problem", "the user node is missing or off on "+replica.Address)
	sendAll(t, replica, "ACL SETUSER node on >n +@all", "CONFIG SET masteruser node masterauth wrong")
	at.await("status", 1, "cannot log in to "+master.Address)
	sendAll(t, replica, "CONFIG SET masterauth n")
	at.await("status", 0, `sync-replicas is "1" here and "0"`)

	sendAll(t, master, "CL.THROTTLE k 1 1 3600")
	master.Kill()
	number, _ := strconv.Atoi(port)
	harness.StartAs(t, false, number, "--sync-replicas", "1", "--user", "node", "on", ">n", "+@all")
	at.await("status", 1, "has restarted with older data", "See to its own problem first")
}

func TestStatusNamesFailedHandshakes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	port, files := testenv.FreePort(t), harness.MakeCertificates(t)
	p := harness.Start(t, "--tls-port", fmt.Sprint(port), "--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no")
	for _, sent := range []string{"", "*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n"} {
		for range 5 {
			conn, err := net.Dial("tcp", testenv.Address(port))
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(conn, sent)
			conn.Close()
		}
	}
	terminal{t, "redis://" + p.Address}.await("status", 1, "does not look like a TLS handshake\" 5 times")
}

func TestStatusFindsTwoMasters(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	a, b := harness.Start(t), harness.Start(t)
	at := terminal{t, "redis://" + a.Address + "?addr=" + b.Address}
	terminal{t, "redis://" + a.Address}.await("status", 0, "All is well.", "has no replica")
	at.await("status", 1, "1 problem", "are separate masters")
	sendAll(t, b, "REPLICAOF "+strings.ReplaceAll(a.Address, ":", " "))
	at.await("status", 0, "All is well.")
}

func TestStatusAsksForTheSentinelsQuorum(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := harness.StartSingleStore(t, harness.PasswordArguments()...)[0]
	harness.StartReplicaOf(t, master.Port)
	address, sentinel := harness.StartLoneSentinel(t, master.Port, time.Minute)
	at := terminal{t, fmt.Sprintf("redis://:%s@%s?master_set=%s&sentinel_password=%s", url.QueryEscape(harness.StorePassword), address, harness.Monitored, harness.SentinelPassword)}
	at.await("status", 0, "All is well.")
	if err := sentinel.Set(t.Context(), harness.Monitored, "quorum", "2").Err(); err != nil {
		t.Fatal(err)
	}
	at.await("status", 1, "1 problem", "NOQUORUM")
	at.await("status --nodes-only", 1, "NOQUORUM")
}

func TestUpgradeOfTwoNodesWaitsOnlyForThem(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	d := deploy(t, 2, 0)
	harness.WaitFor(t, "all nodes serve", func() bool { return d.decides(d.nodes) })
	d.findMaster()
	at := terminal{t, "redis://support:s@" + d.nodes[0].Address}
	d.apply("app CL.CHECK a aip 1; calls")
	at.await("status", 1, "only two nodes", "unknown policy")
	at.await("status --nodes-only", 0, "All nodes are up and in sync.", "unknown policy")

	stranger := harness.Start(t, withSupportUser(t)...)
	terminal{t, at.url + "?addr=" + stranger.Address}.await("status --nodes-only", 1, "outside this cluster", stranger.Address)
	terminal{t, at.url + "?addr=127.0.0.1:" + d.nodes[1].port}.await("status --nodes-only", 0)

	d.apply("replica stop")
	at.await("status --nodes-only --timeout 1s", 1, "does not answer")
}
