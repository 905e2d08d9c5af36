package replication_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestLedgerOfFullServer has 1 GB at level heavy. No budget is lost to KEYS, to floods or to a restart.
func TestLedgerOfFullServer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const nameBytes = 200
	most := testenv.Size(16<<20, 1<<30)
	keys := most / nameBytes // more than fit
	arguments := harness.ForLedger(t, "--maxmemory", fmt.Sprint(most), "--shards", "2", "--appendonly", "yes", "--save", "", "--dir", t.TempDir())
	p := harness.Start(t, arguments...)
	l, client, began := harness.OpenLedger(t, p, "", nameBytes), harness.GoRedis(t, p, nil), time.Now()
	used := func() int { return harness.InfoNumber(t, client, "used_memory") }
	after := func(step string) {
		t.Helper()
		t.Logf("after %s, at %.0f s: %.1f%% used, %d keys, %d evicted, %d calls refused, at most %.0f MiB resident",
			step, time.Since(began).Seconds(), 100*float64(used())/float64(most), client.DBSize(t.Context()).Val(),
			harness.InfoNumber(t, client, "evicted_keys"), l.Refused, harness.Mebibytes(harness.PeakResidentBytes(t, p.Command.Process.Pid)))
		harness.WaitFor(t, "the memory is within bounds", func() bool { return used() <= most+most/32 })
	}

	for used() < most/10*9 {
		l.AddBudgets(keys / 200)
	}
	if after("the budgets"); l.Refused > 0 {
		t.Errorf("%d calls were refused below 90%% of maxmemory", l.Refused)
	}
	asker := p.Conn()
	_ = asker.SetDeadline(time.Now().Add(5 * harness.Patience))
	if _, err := asker.Write(respclient.Append(nil, "KEYS", "*")); err == nil {
		t.Log("the error of KEYS:", respclient.Skip(asker.In)) // the server may close a client that takes so much
	}
	after("KEYS")
	l.FloodShort(keys / 8)
	after("a flood of short keys")
	l.Fill(keys)
	l.AddBudgets(keys / 32)
	l.Call(keys / 500)
	l.Open(10)
	l.FloodShort(keys / 32)
	after("floods of long and of short keys")

	if err := p.Command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	p = harness.Start(t, arguments...)
	client = harness.GoRedis(t, p, nil)
	l.Use(p.Conn())
	l.FloodShort(keys / 32)
	l.Call(keys / 500)
	after("a restart and a flood")
	l.Verify()
	t.Logf("%d calls were acknowledged", l.Acknowledged)
}

const (
	smallMemory    = "6mb"
	smallNameBytes = 300
	smallKeys      = 12_000 // about as many as fit
)

// TestKillInFlood kills a server while it evicts short keys, refuses long ones and rewrites its AOF.
func TestKillInFlood(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := harness.ForLedger(t, "--maxmemory", smallMemory, "--shards", "3", "--dir", t.TempDir(),
		"--appendonly", "yes", "--auto-aof-rewrite-min-size", "1mb")
	p := harness.Start(t, arguments...)
	l := harness.OpenLedger(t, p, "", smallNameBytes)
	l.FloodShort(smallKeys)
	for round := range testenv.Size(3, 30) {
		if round == 1 {
			l.Fill(10 * smallKeys)
		}
		l.FloodUntilCut(func() { time.AfterFunc(rand.N(200*time.Millisecond), p.Kill) })
		<-p.Ended
		p = harness.Start(t, arguments...)
		l.Use(p.Conn())
		l.FloodShort(smallKeys / 2)
		l.Verify()
		l.Call(300)
	}
}

// TestFullNodesOfCluster: a slot moves from a full node and towards one, and a full master hands over to its replica.
func TestFullNodesOfCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := harness.ForLedger(t, "--maxmemory", smallMemory)
	nodes := harness.CreateCluster(t, 3, 0, arguments...)
	id := func(p *harness.Process) string {
		return fmt.Sprint(harness.GoRedis(t, p, nil).Do(t.Context(), "CLUSTER", "MYID").Val())
	}
	tagOf := func(wanted int) string {
		for n := 0; ; n++ {
			if tag := fmt.Sprintf("{%d}", n); slot.Of([]byte(tag)) == wanted {
				return tag
			}
		}
	}
	moving := harness.OpenLedger(t, nodes[0], tagOf(0), smallNameBytes)
	staying := harness.OpenLedger(t, nodes[0], tagOf(1), smallNameBytes)
	moving.AddBudgets(smallKeys / 3)
	staying.Fill(10 * smallKeys)
	moving.FloodShort(smallKeys / 2)

	moveByJobs(t, nodes[:2], 1, 1)
	moving.Use(nodes[1].Conn())
	moving.FloodShort(smallKeys)
	moving.Verify()
	moving.Call(500)

	// The first node fills the room that the slot has left. So the slot can return only after it has got more memory.
	before := staying.Acknowledged
	if staying.Fill(10 * smallKeys); staying.Acknowledged-before < smallKeys/5 {
		t.Errorf("the slot has left room for only %d keys", staying.Acknowledged-before)
	}
	source := harness.GoRedis(t, nodes[1], nil)
	if err := harness.GoRedis(t, nodes[0], nil).Do(t.Context(), "CLUSTER", "MIGRATION", "IMPORT", 0, 0).Err(); err != nil {
		t.Fatal(err)
	}
	jobs := func() string {
		return fmt.Sprint(source.Do(t.Context(), "CLUSTER", "MIGRATION", "STATUS", "ALL").Val())
	}
	harness.WaitFor(t, "the job reports OOM", func() bool { return strings.Contains(jobs(), "OOM") })
	moving.Call(500)
	moving.Verify()
	if err := harness.GoRedis(t, nodes[0], nil).ConfigSet(t.Context(), "maxmemory", "16mb").Err(); err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "the slot has returned", func() bool { return strings.Count(jobs(), "completed") == 2 })
	moving.Use(nodes[0].Conn())
	staying.Fill(10 * smallKeys)
	moving.FloodShort(smallKeys / 4)
	moving.Verify()

	replica := harness.StartNode(t, t.TempDir(), testenv.FreePort(t), append(arguments, "--maxmemory", "16mb")...)
	harness.ClusterCLI(t, "add-node", replica.Address, nodes[0].Address, "--cluster-slave", "--cluster-master-id", id(nodes[0]))
	harness.AwaitReplica(t, nodes[0], replica)
	staying.Call(500)
	staying.FloodShort(smallKeys / 4)
	next := harness.GoRedis(t, replica, nil)
	harness.WaitFor(t, "the replica can take over", func() bool { return next.ClusterFailover(t.Context()).Err() == nil })
	harness.WaitFor(t, "it serves the slot", func() bool { return next.Del(t.Context(), tagOf(1)).Err() == nil })
	staying.Use(replica.Conn())
	staying.FloodShort(smallKeys / 4)
	staying.Call(500)
	staying.Verify()
}
