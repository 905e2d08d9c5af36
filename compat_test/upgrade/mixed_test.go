package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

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

// TestPoliciesOfOldMaster also has counters of the calendar, which would expire in a fixture. A replica
// outside a cluster refuses no master, so it must also get the right keys from an older release.
func TestPoliciesOfOldMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, commit := range []string{oldrelease.OlderBus, oldrelease.Last} {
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

// Each release learns the other's digest from its profile, and waits half a minute before it reports a difference.
func TestPoliciesDifferAcrossReleases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	binary := oldrelease.Server(t, oldrelease.Last)
	startPair := func(args string) (old, current *client) {
		return startBinary(t, binary, dirWithPolicies(t, monthPolicy), args),
			start(t, dirWithPolicies(t, "api month 5/month\n"), testenv.FreePort(t), strings.Fields(args)...)
	}
	oldMaster, replica := startPair(policyArgs)
	replica.do("REPLICAOF", "127.0.0.1", oldMaster.port)
	oldReplica, master := startPair(policyArgs)
	oldReplica.do("REPLICAOF", "127.0.0.1", master.port)
	oldNode, node := startPair(policyArgs + " --cluster-enabled yes")
	node.do("CLUSTER", "MEET", "127.0.0.1", oldNode.port)
	for _, c := range []*client{oldMaster, replica, oldReplica, master, oldNode, node} {
		c.await("policy_differing_nodes:1", "INFO", "policies")
	}
}
