package process_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestSyncOnFullDiskOfOneNode: a change that another node saves says nothing of the one that fails.
func TestSyncOnFullDiskOfOneNode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := harness.StartClusterStore(t, withPlans(t, "--appendonly", "yes", "--save", "")...)
	s.AddUser(t, harness.ShippedUsers(t)["sync"])
	run, last := harness.SyncRun{URL: "redis://" + harness.AppUser + "@" + s[0].Address, Password: harness.AppPassword}, harness.ClusterMasters-1
	healthy, failing := harness.IdentityOn(0), harness.IdentityOn(last)
	file := func(first, second string) string {
		return "id,plan\n" + healthy + "," + first + "\n" + failing + "," + second + "\n"
	}
	run.Want(t, file("pro", "pro"), 0, "2 changed")
	limitFiles(t, s[last].Process, 1)
	run.Want(t, file("pro", ""), 1, "MISCONF", "repeat it")
	run.Want(t, file("team", ""), 1, "1 changed, 1 unchanged", "sync again", "MISCONF")
}
