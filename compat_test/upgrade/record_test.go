//go:build record

package upgrade

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var releaseFlag = flag.String("release", "", "commit of the release, which names its folder in testdata")

// isFirstRelease reports whether the binary is the one without windows and clusters.
func isFirstRelease() bool { return *releaseFlag == "ee97e0c" }

// hasStrings reports whether the binary has strings, and the algorithms that are stored in them.
func hasStrings() bool { return !isFirstRelease() && *releaseFlag != "09dd83c" }

// hasPolicies reports whether the binary has policies.
func hasPolicies() bool { return hasStrings() && *releaseFlag != "a24c71a" }

// hasBilling reports whether the binary has billing days and top-ups.
func hasBilling() bool { return hasPolicies() && *releaseFlag != "236b8b6" }

// hasTickets reports whether the binary has tickets, places and top-ups with a period.
func hasTickets() bool { return hasBilling() && *releaseFlag != "6c4dbd8" }

// hasResets reports whether the binary has stored resets, snapshots that name their AOF, password
// files, and the seals that a cluster leaves at a clean stop.
func hasResets() bool { return hasTickets() && *releaseFlag != "8be4364" }

// hasRevisions reports whether the binary has eviction levels, revisions and databases in a cluster.
func hasRevisions() bool { return hasResets() && *releaseFlag != "5b619c79" }

// hasScripts reports whether the binary stores scripts.
func hasScripts() bool { return hasRevisions() && *releaseFlag != "4c0dd91f" }

// hasOrigins reports whether the binary has origins, marks of short keys, billing times, notes on moved usage,
// and an AOF by default.
func hasOrigins() bool {
	return hasScripts() && *releaseFlag != "cf119655" && *releaseFlag != "61873ffc"
}

// TestRecord has a release's binary write its fixtures. It refuses to replace existing ones.
func TestRecord(t *testing.T) {
	check(t, os.Mkdir(filepath.Join("testdata", *releaseFlag), 0o755))
	t.Run("rdb", func(t *testing.T) {
		c := startRelease(t, "rdb", "")
		c.fill("saved")
		c.do("SAVE")
		write(t, "rdb", "want.txt", c.databases()...)
	})
	t.Run("aof", func(t *testing.T) {
		c := startRelease(t, "aof", "--appendonly yes --appendfsync always --aof-timestamp-enabled yes")
		c.fill("base")
		c.rewriteAOF()
		c.script("SELECT 2", "FLUSHDB", "SWAPDB 3 4", "SELECT 5", "DEL base:5")
		c.fill("increment")
		c.script("MULTI", "DEL base:0", "CL.THROTTLE transaction 0 1 "+longPeriod, "EXEC")
		write(t, "aof", "want.txt", c.databases()...)
	})
	t.Run("acl", func(t *testing.T) {
		write(t, "acl", "users.acl")
		c := startRelease(t, "acl", "--aclfile users.acl")
		c.addUsers()
		c.do("ACL", "SAVE")
		write(t, "acl", "want.txt", c.users()...)
	})
	t.Run("conf", recordConfig)
	if !isFirstRelease() {
		t.Run("cluster", recordCluster)
	}
	if hasPolicies() {
		t.Run("policies", recordPolicies)
	}
	if hasBilling() {
		t.Run("billing", recordBilling)
	}
	if hasTickets() {
		t.Run("tickets", recordTickets)
	}
	if hasResets() {
		t.Run("resets", recordResets)
		t.Run("snapshots", recordSnapshotsBesideAOF)
		t.Run("passwords", recordPasswords)
		t.Run("stopped", recordStoppedCluster)
	}
	if hasRevisions() {
		t.Run("levels", recordLevels)
		t.Run("revised", recordRevisedCluster)
	}
	if hasScripts() {
		t.Run("scripts", recordScripts)
		t.Run("flushed", recordFlushedScripts)
	}
	if hasOrigins() {
		t.Run("origins", recordOrigins)
		t.Run("short", recordShortKeys)
		t.Run("billing times", func(t *testing.T) {
			recordChanges(t, "billing-times", billingTimeCommands, (*client).checkBillingTimes)
		})
		t.Run("notes", func(t *testing.T) { recordChanges(t, "notes", noteCommands, (*client).checkNotes) })
		t.Run("killed", recordKilled)
	}
}

// recordOrigins has a master with its replica, and a server that has started empty before both.
func recordOrigins(t *testing.T) {
	const args = "--appendonly yes --appendfsync always"
	other := startRelease(t, "origin-other", args)
	other.script("SET other 1")
	master := startRelease(t, "origin-master", args)
	master.fill("copied")
	replica := startRelease(t, "origin-replica", args+" --replicaof 127.0.0.1 "+master.port)
	replica.await("master_link_status:up", "INFO")
	replica.await("aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO")
	master.script("SET streamed 1", "WAIT 1 0")
	replica.do("SAVE")
	write(t, "origin-replica", "want.txt", replica.databases()...)
	replica.interrupt()
	master.await("connected_slaves:0", "INFO") // so that its snapshot has all that the replica has
	for name, c := range map[string]*client{"origin-other": other, "origin-master": master} {
		c.do("SAVE")
		write(t, name, "want.txt", c.databases()...)
	}
}

// recordShortKeys stores each mark in a snapshot, in an AOF's base and in its increment. The windows of the
// long keys end with those of the short ones, at midnight.
func recordShortKeys(t *testing.T) {
	setClockTo(t, fixtureDir(t, "short"), billingTime.Add(11*time.Hour))
	c := startRelease(t, "short", "--appendonly yes --appendfsync always")
	c.spendLevels(map[string]string{"short": "WINDOW 100 3600", "short-log": "LOG 100 3600", "long": "WINDOW 100 86400"})
	write(t, "short", "want.txt", c.keys(0)...)
}

// These commands run at billingTime. They are recorded in the fixtures, so only add to them for a later release.
var (
	billingTimeCommands = []string{
		"CL.ASSIGN minutes CYCLE 15T18:30", "CL.CHECK minutes api 10",
		"CL.ASSIGN zoned CYCLE 31T06:05:07@Europe/Berlin", "CL.ASSIGN zoned EXTRA api month 500", "CL.CHECK zoned api 1200",
		"CL.ASSIGN tonight CYCLE 22T18:30", "CL.CHECK tonight api 30",
	}
	// Each caller gets one kind of note: on a fresh month, on the end of a trial, and on an end that lowers a burst.
	noteCommands = []string{
		"CL.CHECK fresh api 300", "CL.ASSIGN fresh CYCLE 22T11:00", "CL.CHECK fresh api 50", "CL.ASSIGN fresh CYCLE 10",
		"CL.ASSIGN trial PLAN trial EX 3600", "CL.CHECK trial web 80",
		"CL.ASSIGN cut PLAN big EX 3600", "CL.CHECK cut web 400",
	}
)

// recordChanges has the release give its answers from its own snapshot, so that the fixture keeps none of them.
func recordChanges(t *testing.T, name string, commands []string, verify func(*client)) {
	dir := setClock(t, fixtureDir(t, name))
	recordCallers(t, name, changeFile, func(c *client) { c.script(commands...) }, func(*client) {
		verify(startBinary(t, oldrelease.Server(t, *releaseFlag), withSnapshotOf(t, dir), testClockArgs))
	})
}

// recordKilled kills a server that has no settings: one in its first run, and one that has an older snapshot from a restart.
func recordKilled(t *testing.T) {
	run := func(name string, end os.Signal, fill func(*client)) {
		port := testenv.FreePort(t)
		cmd := testenv.Command(oldrelease.Server(t, *releaseFlag), "--port", strconv.Itoa(port))
		cmd.Dir, cmd.Stderr = fixtureDir(t, name), os.Stderr
		check(t, cmd.Start())
		c := connect(t, port)
		fill(c)
		write(t, name, "want.txt", c.databases()...)
		check(t, cmd.Process.Signal(end))
		if err := cmd.Wait(); end != os.Kill {
			check(t, err)
		}
	}
	run("killed", os.Kill, func(c *client) { c.fill("first") })
	run("killed-after-restart", os.Interrupt, func(c *client) { c.fill("first") })
	run("killed-after-restart", os.Kill, func(c *client) {
		c.script("DEL first:0", "SELECT 2", "FLUSHDB")
		c.fill("second")
	})
}

// recordScripts has scripts in an AOF's base, and loads and drops in its increment. It takes 16 MB of
// scripts to drop one, so the files are those of a replica that is too small for such long scripts.
func recordScripts(t *testing.T) {
	master := startBinary(t, oldrelease.Server(t, *releaseFlag), t.TempDir(), "--maxmemory 1gb")
	c := startRelease(t, "scripts", "--appendonly yes --appendfsync always --maxmemory 64mb --replicaof 127.0.0.1 "+master.port)
	master.loadScripts("dropped", "base")
	c.await("master_link_status:up", "INFO")
	c.rewriteAOF()
	for i := range 17 {
		master.do("SCRIPT", "LOAD", fmt.Sprint("return ", i, " --", strings.Repeat("x", 1_000_000)))
		master.loadScripts("base") // so that it is never the least recently used
	}
	master.loadScripts("increment", "binary", "in parts")
	c.takeOver(master)
	saveScripts(c, "scripts")
}

// recordFlushedScripts has a flush between the scripts of the base and those of the increment.
func recordFlushedScripts(t *testing.T) {
	c := startRelease(t, "scripts-flushed", "--appendonly yes --appendfsync always")
	c.loadScripts("flushed")
	c.rewriteAOF()
	c.script("SCRIPT FLUSH")
	c.loadScripts("increment")
	saveScripts(c, "scripts-flushed")
}

func (c *client) loadScripts(names ...string) {
	for _, name := range names {
		c.do("SCRIPT", "LOAD", fixtureScripts[name])
	}
}

// saveScripts takes its answers from a restart of the release, since a dropped script stays cached until then.
func saveScripts(c *client, name string) {
	c.do("SAVE")
	dir := c.t.TempDir()
	check(c.t, os.CopyFS(dir, os.DirFS(fixtureDir(c.t, name))))
	write(c.t, name, "want.txt", startBinary(c.t, oldrelease.Server(c.t, *releaseFlag), dir, "--appendonly yes").scripts()...)
}

// recordLevels stores each eviction level in a snapshot, in an AOF's base and in its increment.
func recordLevels(t *testing.T) {
	c := startRelease(t, "levels", "--appendonly yes --appendfsync always --maxmemory-policy volatile-ttl")
	c.spendLevels(map[string]string{"window": "WINDOW 100 " + year2200, "sliding": "SLIDING 100 " + eightyYears})
	write(t, "levels", "want.txt", c.keys(0)...)
}

// spendLevels gives each limit a key of each level, before and after a rewrite, and takes a snapshot.
func (c *client) spendLevels(limits map[string]string) {
	spend := func(part string) {
		for spent := range levelBySpent {
			for kind, limit := range limits {
				c.script(fmt.Sprintf("CL.THROTTLE %s-%s:%s %s %[3]s", kind, part, spent, limit))
			}
		}
	}
	spend("base")
	c.rewriteAOF()
	spend("increment")
	c.do("SAVE")
}

func recordPolicies(t *testing.T) {
	recordCallers(t, "policies", policyFile, (*client).fillPolicies, (*client).checkPolicies)
}

func recordBilling(t *testing.T) {
	setClock(t, fixtureDir(t, "billing"))
	recordCallers(t, "billing", billingFile, func(c *client) { c.script(billingCommands...) }, (*client).checkBilling)
}

func recordTickets(t *testing.T) {
	setClock(t, fixtureDir(t, "tickets"))
	recordCallers(t, "tickets", ticketFile, func(c *client) { c.script(ticketCommands...) }, (*client).checkCarried)
}

func recordResets(t *testing.T) {
	setClock(t, fixtureDir(t, "resets"))
	recordCallers(t, "resets", ticketFile, (*client).fillResets, (*client).checkResets)
}

// fillResets resets a caller with so many open tickets that the server stores the time of the reset.
func (c *client) fillResets() {
	for i := range 300 {
		c.script(fmt.Sprintf("CL.RESERVE before%d 86400000 acme tokens 3", i))
	}
	c.script("CL.RESET acme", "CL.CHECK acme tokens 100", "CL.RESERVE after 86400000 acme tokens 50")
}

func recordSnapshotsBesideAOF(t *testing.T) {
	for name, commands := range map[string][]string{
		"snapshot-with-aof":  {"SET a 1", "SAVE"},
		"snapshot-after-aof": {"SET a 1", "SET b 1", "CONFIG SET appendonly no", "DEL a", "SET b 2", "SAVE"},
	} {
		c := startRelease(t, name, "--appendonly yes --appendfsync always")
		c.script(commands...)
		write(t, name, "want.txt", c.databases()...)
	}
}

func recordPasswords(t *testing.T) {
	write(t, "passwords", "cellserver.conf", "user app on ~* +ping", "password-dir secret", "masteruser app")
	for name, password := range map[string]string{"app": "new", "app-previous": "old", "default": " with spaces\n", "default-previous": ""} {
		check(t, os.WriteFile(filepath.Join(fixtureDir(t, "passwords/secret"), name), []byte(password), 0o644))
	}
	write(t, "passwords", "want.txt", startRelease(t, "passwords", "cellserver.conf").logins()...)
}

// recordCallers records a policy file, and what fill stores under it.
func recordCallers(t *testing.T, name, policies string, fill, verify func(*client)) {
	check(t, os.WriteFile(filepath.Join(fixtureDir(t, name), "policies.conf"), []byte(policies), 0o644))
	c := startRelease(t, name, "--policy-file policies.conf --appendonly yes --appendfsync always")
	fill(c)
	c.do("SAVE")
	write(t, name, "want.txt", c.policyKeys()...)
	// The release must give the answers that are asked of later ones. The files keep none of this.
	c.script("CONFIG SET appendonly no")
	verify(c)
}

func recordConfig(t *testing.T) {
	write(t, "conf", "cellserver.conf", "# The operator's own lines.", "rename-command ECHO RENAMED-ECHO",
		"slave-priority 7", "tcp-backlog 128")
	c := startRelease(t, "conf", "cellserver.conf")
	// A rewrite leaves defaults out, so change every switch and number that can be changed.
	for pair := range slices.Chunk(c.do("CONFIG", "GET", "*").Elements, 2) {
		name, value := pair[0].Text, pair[1].Text
		if n, err := strconv.Atoi(value); err == nil && name != "maxmemory" && name != "maxmemory-clients" {
			c.try("CONFIG", "SET", name, strconv.Itoa(n+1))
		} else if other := map[string]string{"yes": "no", "no": "yes"}[value]; other != "" && name != "appendonly" {
			c.try("CONFIG", "SET", name, other)
		}
	}
	c.do("CONFIG", "SET", "timeout", "600", "maxmemory", "64gb", "maxmemory-clients", "10%",
		"maxmemory-policy", "volatile-ttl", "save", "900 1 60 500", "notify-keyspace-events", "KEA",
		"client-output-buffer-limit", "pubsub 1mb 512kb 30", "latency-tracking-info-percentiles", "0 99.99",
		"masterauth", "a \"quoted\"\n\xff", "shutdown-on-sigterm", "nosave now", "loglevel", "warning",
		"oom-score-adj-values", "1 2 3", "requirepass", "default password")
	if isFirstRelease() {
		c.script("CONFIG SET cluster-node-timeout 0 repl-backlog-size 0 cluster-announce-hostname localhost")
	}
	c.addUsers()
	c.do("CONFIG", "REWRITE")
	write(t, "conf", "want.txt", append(c.directives(), c.users()...)...)
	c.do("CONFIG", "SET", "save", "")
}

func recordCluster(t *testing.T) {
	var nodes []*client
	for i := range 3 {
		nodes = append(nodes, startRelease(t, fmt.Sprint("node", i), clusterArgs))
	}
	a, b, replica := nodes[0], nodes[1], nodes[2]
	a.script("CLUSTER ADDSLOTSRANGE 0 8191")
	b.script("CLUSTER MEET 127.0.0.1 "+a.port, "CLUSTER ADDSLOTSRANGE 8192 16383")
	replica.script("CLUSTER MEET 127.0.0.1 "+a.port, "CLUSTER REPLICATE "+a.do("CLUSTER", "MYID").Text)
	for _, c := range nodes {
		c.await("cluster_state:ok", "CLUSTER", "INFO")
	}
	replica.await("master_link_status:up", "INFO")
	// The tags are in slots 3300, 7365 and 15495.
	for tag, c := range map[string]*client{"{b}": a, "{c}": a, "{a}": b} {
		c.script("CL.THROTTLE gcra"+tag+" 0 1 "+longPeriod, "CL.THROTTLE window"+tag+" WINDOW 100 "+year2200+" 7")
		c.fillStrings(tag)
	}
	keys := b.do("DBSIZE").Text // of one tag
	b.script("CLUSTER MIGRATION IMPORT 7360 7370")
	for _, c := range nodes {
		c.await(" 7360-7370", "CLUSTER", "NODES")
	}
	waitFor(t, "the moved keys to go", func() bool { return a.do("DBSIZE").Text == keys })
	waitFor(t, "the replica", func() bool { return replica.do("DBSIZE").Text == keys })
	replica.rewriteAOF()
	for i, c := range nodes {
		write(t, fmt.Sprint("node", i), "want.txt", c.clusterState()...)
	}
}

// recordStoppedCluster stops a master and its two replicas at once.
func recordStoppedCluster(t *testing.T) {
	var nodes []*client
	for i := range 3 {
		nodes = append(nodes, startRelease(t, fmt.Sprint("stopped", i), failoverArgs))
	}
	master := nodes[0]
	formGroup(nodes)
	master.script("CL.THROTTLE gcra 0 1 " + longPeriod)
	master.fillStrings("")
	master.script("WAIT 2 0")
	for i := range nodes {
		write(t, fmt.Sprint("stopped", i), "want.txt", master.keys(0)...)
	}
	for _, c := range slices.Backward(nodes) {
		c.interrupt()
	}
}

// recordRevisedCluster writes to two databases, and stops one replica before the last changes.
func recordRevisedCluster(t *testing.T) {
	var nodes []*client
	ports := []int{testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)}
	for i, port := range ports {
		nodes = append(nodes, startRelease(t, fmt.Sprint("revised", i), fmt.Sprint(failoverArgs, " --standalone-port ", port)))
	}
	formGroup(nodes)
	c := connect(t, ports[0])
	fill := func(suffix string) {
		for db := range 2 {
			c.script(fmt.Sprint("SELECT ", db), fmt.Sprintf("CL.THROTTLE gcra%s:%d 0 1 %s", suffix, db, longPeriod))
			c.fillStrings(suffix)
		}
	}
	fill(":early")
	c.script("WAIT 2 0")
	for _, node := range nodes {
		node.rewriteAOF()
	}
	nodes[2].interrupt()
	nodes[0].await("connected_slaves:1", "INFO")
	fill(":late")
	c.script("WAIT 1 0")
	for i := range nodes {
		write(t, fmt.Sprint("revised", i), "want.txt", c.databases()...)
	}
	nodes[1].interrupt()
	nodes[0].await("connected_slaves:0", "INFO") // or the master would hand over
}

// formGroup makes the first node the master of all slots, and the others its replicas.
func formGroup(nodes []*client) {
	master := nodes[0]
	master.script("CLUSTER ADDSLOTSRANGE 0 16383")
	for _, replica := range nodes[1:] {
		replica.script("CLUSTER MEET 127.0.0.1 "+master.port, "CLUSTER REPLICATE "+master.do("CLUSTER", "MYID").Text)
		replica.await("master_link_status:up", "INFO")
	}
	for _, c := range nodes {
		c.await("cluster_state:ok", "CLUSTER", "INFO")
	}
	time.Sleep(5 * time.Second) // for the replicas to become voters, which no command shows
}

// longPeriod is 180 years in seconds.
const longPeriod = "5680000000"

// fill stores keys in every database, and keys of every encoding in database 0.
func (c *client) fill(name string) {
	for db := 15; db >= 0; db-- {
		c.script(fmt.Sprint("SELECT ", db), fmt.Sprintf("CL.THROTTLE %s:%d 0 1 %s", name, db, longPeriod))
	}
	for i, key := range []string{"", "12345", name + "\x00\r\n\xff", strings.Repeat(name, 40)} {
		c.do("SET", key, fmt.Sprintf("%s%09d", year2200, 100*len(name)+i))
	}
	c.do("SET", name+":largest", "9223372036854775807")
	c.do("EVAL", "return redis.call('CL.THROTTLE', KEYS[1], 0, 1, ARGV[1])", "1", name+":script", longPeriod)
	if !isFirstRelease() {
		c.do("CL.THROTTLE", "window", "WINDOW", "100", year2200, "7")
		c.do("CL.THROTTLE", "window:"+name, "WINDOW", "100", year2200, "100")
	}
	c.fillStrings(":" + name)
}

// fillStrings stores strings, sliding counters, logs and permits under names with a suffix.
func (c *client) fillStrings(suffix string) {
	if !hasStrings() {
		return
	}
	for _, command := range []string{
		"CL.THROTTLE sliding%s SLIDING 100 " + eightyYears + " 7",
		"CL.THROTTLE log%s LOG 100 " + eightyYears + " 1", "CL.THROTTLE log%s LOG 100 " + eightyYears + " 4",
		"CL.ACQUIRE permits%s 100 " + longPeriod + "000 first", "CL.ACQUIRE permits%s 100 60000 released",
		"CL.ACQUIRE permits%s 100 60000 renewed", "CL.RENEW permits%s " + longPeriod + "000 renewed", "CL.RELEASE permits%s released",
		"INCRBY counter%s 41", "INCR counter%s", "EXPIREAT counter%s " + year2200,
		"INCRBYFLOAT float%s 1.5", "SET text%s hello", "APPEND text%s ,world",
	} {
		c.script(fmt.Sprintf(command, suffix))
	}
	c.do("SET", "empty"+suffix, "")
	c.do("SET", "binary"+suffix, "\x00\r\n\xff", "EXAT", year2200)
	c.do("SET", "long"+suffix, strings.Repeat("0123456789", 30))
}

func (c *client) addUsers() {
	c.script("ACL SETUSER app on >first >second ~app:* +cl.throttle +ping",
		"ACL SETUSER operator on >third allkeys allchannels +@all -@dangerous +config|get",
		"ACL SETUSER mixed on nopass %R~read:* &news:* +@read +publish (%W~write:* +del)",
		"ACL SETUSER disabled off")
}

func (c *client) rewriteAOF() {
	c.await("started", "BGREWRITEAOF")
	c.await("aof_rewrite_in_progress:0", "INFO")
}

func fixtureDir(t *testing.T, name string) string {
	dir := filepath.Join("testdata", *releaseFlag, name)
	check(t, os.MkdirAll(dir, 0o755))
	return dir
}

// write writes sorted lines to a file of a fixture.
func write(t *testing.T, name, file string, lines ...string) {
	slices.Sort(lines)
	check(t, os.WriteFile(filepath.Join(fixtureDir(t, name), file), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

// startRelease runs the binary until the test ends. The fixture is its working directory, so that
// no absolute path gets into the files.
func startRelease(t *testing.T, name, args string) *client {
	return startBinary(t, oldrelease.Server(t, *releaseFlag), fixtureDir(t, name), args)
}
