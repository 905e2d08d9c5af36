package compat_test

import (
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// TestSyncOnFullDiskOfOneNode: a change that another node saves says nothing of the one that fails.
func TestSyncOnFullDiskOfOneNode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterStore(t, withPlans(t, "--appendonly", "yes", "--save", "")...)
	s.addUser(t, shippedUsers(t)["sync"])
	run, last := syncRun{url: "redis://" + appUser + "@" + s[0].address, password: appPassword}, clusterMasters-1
	healthy, failing := identityOn(0), identityOn(last)
	file := func(first, second string) string {
		return "id,plan\n" + healthy + "," + first + "\n" + failing + "," + second + "\n"
	}
	run.want(t, file("pro", "pro"), 0, "2 changed")
	limitFiles(t, s[last].process, 1)
	run.want(t, file("pro", ""), 1, "MISCONF", "repeat it")
	run.want(t, file("team", ""), 1, "1 changed, 1 unchanged", "sync again", "MISCONF")
}
