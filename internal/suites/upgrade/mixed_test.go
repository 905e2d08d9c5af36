package upgrade

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/oldrelease"
	"github.com/cellserver/cellserver/internal/plansync"
	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/testenv"
)

// withoutCycles is 0.4.0, which has policies but no CYCLE, EXTRA, 0 or unlimited.
const withoutCycles = "236b8b6"

func dirWithPolicies(t *testing.T, text string) string {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "policies.conf"), []byte(text), 0o600))
	return dir
}

const (
	policyArgs  = "--policy-file policies.conf --strict-load yes"
	monthPolicy = "api month 100/month\napi:pro month 200/month\n"
)

// takeOver promotes a replica once it has all that its master has.
func (c *client) takeOver(master *client) {
	c.t.Helper()
	master.do("SET", "last", "written")
	c.await("written", "GET", "last")
	c.script("REPLICAOF NO ONE", "DEL last")
}

// TestPoliciesOfOldMaster also has counters of the calendar, which would expire in a fixture.
func TestPoliciesOfOldMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, commit := range []string{withoutCycles, oldrelease.Last} {
		t.Run(commit, func(t *testing.T) { testPoliciesOfOldMaster(t, oldrelease.Server(t, commit)) })
	}
}

func testPoliciesOfOldMaster(t *testing.T, binary string) {
	testenv.AvoidMidnight(t, "Asia/Tokyo", "Europe/Berlin")
	old := startBinary(t, binary, dirWithPolicies(t, policyFile), policyArgs)
	c := start(t, dirWithPolicies(t, policyFile), testenv.FreePort(t), strings.Fields(policyArgs+" --replicaof 127.0.0.1 "+old.port)...)
	c.await("master_link_status:up", "INFO")
	old.fillPolicies()
	c.takeOver(old)
	c.wantCheck("used", "calendar 1", "allowed, 92 of 100/day@Asia/Tokyo, 92 of 100/week, 92 of 100/month, 92 of 100/month:31, 92 of 100/year")
	c.wantCheck("override", "calendar 1", "allowed, 52 of 60/month, 92 of 100/week, 4992 of 5000/month:15@Europe/Berlin, 92 of 100/month:31, 92 of 100/year")
	c.checkPolicies()
}

// TestNewAssignmentsOnOldServer takes them to 0.4.0 and back. It applies the ones that it knows, and
// keeps the others, also when it changes the same customer.
func TestNewAssignmentsOnOldServer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, way := range []string{"replica", "snapshot", "AOF"} {
		t.Run(way, func(t *testing.T) {
			binary, dir := oldrelease.Server(t, withoutCycles), dirWithPolicies(t, monthPolicy)
			testenv.AvoidMidnight(t, "Europe/Berlin")
			args := policyArgs
			if way == "AOF" {
				args += " --appendonly yes"
			}
			var old *client
			t.Run("new", func(inner *testing.T) {
				c := start(inner, dir, testenv.FreePort(t), strings.Fields(args)...)
				if way == "replica" {
					old = startBinary(t, binary, dirWithPolicies(t, monthPolicy), args+" --replicaof 127.0.0.1 "+c.port)
					old.await("master_link_status:up", "INFO")
				}
				c.script("CL.ASSIGN acme PLAN pro", "CL.ASSIGN acme CYCLE 15@Europe/Berlin", "CL.ASSIGN acme EXTRA api month 50", "CL.CHECK acme api 7",
					"CL.ASSIGN zero LIMIT api month 0/month", "CL.ASSIGN free LIMIT api month unlimited/month",
					"CL.ASSIGN spelled LIMIT api month 10k_per_month", "CL.ASSIGN first LIMIT api month 60/month:1", "SAVE")
				if way == "replica" {
					old.takeOver(c)
				}
			})
			if way != "replica" {
				old = startBinary(t, binary, dir, args)
			}
			old.wantCheck("acme", "api 1", "allowed, 199 of 200/month")
			old.wantCheck("zero", "api 1", "allowed, 99 of 100/month")
			old.wantCheck("free", "api 1", "allowed, 99 of 100/month")
			old.wantCheck("spelled", "api 1", "allowed, 9999 of 10000/month")
			old.wantCheck("first", "api 1", "allowed, 59 of 60/month")
			old.script("CL.USAGE acme", "CL.USAGE zero", "CL.UNASSIGN acme PLAN")

			c := start(t, dirWithPolicies(t, monthPolicy), testenv.FreePort(t), strings.Fields(policyArgs+" --replicaof 127.0.0.1 "+old.port)...)
			c.takeOver(old)
			c.wantCheck("acme", "api 1", "allowed, 142 of 150/month:15@Europe/Berlin")
			c.wantCheck("zero", "api 1", "over, 0 of 1/month")
			c.wantCheck("free", "api 1000", "allowed, 999999999998999 of 1000000000000000/month")
		})
	}
}

func TestSyncWithOldServer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old := startBinary(t, oldrelease.Server(t, withoutCycles), dirWithPolicies(t, monthPolicy), policyArgs)
	sync := plansync.Sync{Out: io.Discard, Errors: io.Discard, Connect: func() (rueidis.Client, error) {
		return storeconn.Open("redis://127.0.0.1:"+old.port, "", nil)
	}}
	const file = "id,plan,cycle\nacme,pro,\nleft,,\n"
	if err := sync.Run(strings.NewReader(file + "late,pro,15\n")); !strings.Contains(fmt.Sprint(err), "upgrade all nodes") {
		t.Errorf("a cycle: %v", err)
	}
	old.wantCheck("acme", "api 0", "allowed, 100 of 100/month")
	check(t, sync.Run(strings.NewReader(file)))
	old.wantCheck("acme", "api 0", "allowed, 200 of 200/month")
}

// withoutScripts is 0.8.0, the last release that stores no scripts.
const withoutScripts = "4c0dd91f"

// The snapshot of an old replica would allow a partial resync, but lacks its master's scripts.
func TestUpgradedReplicaGetsScripts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master, dir := start(t, t.TempDir(), testenv.FreePort(t)), t.TempDir()
	sha, follow := master.do("SCRIPT", "LOAD", "return 'kept'").Text, "--replicaof 127.0.0.1 "+master.port
	old := startBinary(t, oldrelease.Server(t, withoutScripts), dir, follow)
	old.await("master_link_status:up", "INFO")
	old.script("SAVE", "REPLICAOF NO ONE")
	start(t, dir, testenv.FreePort(t), strings.Fields(follow)...).await("kept", "EVALSHA", sha, "0")
}

// A full resync from 0.8.0 brings no scripts, and the partial resync with their owner has to make up for that.
func TestReplicaOfOldReplicaGetsScripts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := start(t, t.TempDir(), testenv.FreePort(t))
	sha := master.do("SCRIPT", "LOAD", "return 'kept'").Text
	old := startBinary(t, oldrelease.Server(t, withoutScripts), t.TempDir(), "--replicaof 127.0.0.1 "+master.port)
	old.await("master_link_status:up", "INFO")
	replica := start(t, t.TempDir(), testenv.FreePort(t), "--replicaof", "127.0.0.1", old.port)
	replica.await("master_link_status:up", "INFO")
	replica.do("REPLICAOF", "127.0.0.1", master.port)
	replica.await("kept", "EVALSHA", sha, "0")
	master.await("sync_partial_ok:1", "INFO")
}
