package deploy_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func runbook(t *testing.T, heading string, steps int) []string {
	t.Helper()
	return harness.CodeBlocks(t, "operate/runbooks.md", heading, steps)
}

// statusStep returns the runbooks' cellserver status, for a script that goes on after a problem.
func statusStep(t *testing.T, options string) string {
	t.Helper()
	return strings.TrimSpace(runbook(t, "Before you start", 2)[1]) + " " + options + " || true\n"
}

// addReplica makes an empty node the replica of a master.
func (f *fleet) addReplica(empty, master *managedNode) {
	f.t.Helper()
	f.wantOutput(nodeAdded, strings.Join(runbook(f.t, "Adding a replica", 2), ""),
		"NODE="+master.Address, "NEW="+empty.Address, "MASTER_ID="+master.id())
}

// wantOutput runs a step, and checks that it prints what its page tells the reader to expect.
func (f *fleet) wantOutput(want, step string, variables ...string) {
	f.t.Helper()
	if out := f.run(step, variables...); !strings.Contains(out, want) {
		f.t.Fatalf("%s\nprinted no %q:\n%s", step, want, out)
	}
}

const (
	securityPage = "operate/security.md"
	nodeAdded    = "[OK] New node added correctly."
	nodeDeleted  = ">>> Sending CLUSTER RESET SOFT to the deleted node."
)

func (f *fleet) wantFirstPasswordRefused() {
	f.t.Helper()
	for _, n := range f.nodes {
		if _, err := n.try("AUTH", firstPassword); !redis.HasErrorPrefix(err, "WRONGPASS") {
			f.t.Errorf("the old password at %s: %v", n.Address, err)
		}
	}
}

// TestRunbookPassword restarts a master after each step, because open connections would hide a
// wrong password.
func TestRunbookPassword(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines)
	for i, step := range harness.CodeBlocks(t, securityPage, "Changing a password", 3) {
		f.spend()
		out := f.run(step, "NODE="+masters[0].Address, "NEW_PASSWORD=NEW")
		if strings.Count(out, ": OK") != 2*len(f.nodes) {
			t.Fatalf("not every node answered OK:\n%s", out)
		}
		if i == 2 {
			f.password = "NEW"
		}
		masters[i].Stop(os.Interrupt)
		masters[i].start()
		masters, _ = f.awaitRoles(3, 3)
	}
	f.wantFirstPasswordRefused()
	f.wantExact()
}

func TestRunbookPasswordByRestarts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	f.create(0, passwordLines)
	section := harness.DocSection(t, securityPage, "With a read-only configuration")
	steps := regexp.MustCompile("(?m)^\\d\\. `(.*?)`(?: and `(.*?)`)?").FindAllStringSubmatch(section, -1)
	if len(steps) != 3 {
		t.Fatalf("want three restarts: %q", steps)
	}
	for _, lines := range steps {
		f.spend()
		for _, n := range f.nodes {
			harness.WriteText(t, n.arguments[0], lines[1]+"\n"+lines[2])
		}
		f.rollingRestart()
		f.password = "NEW"
	}
	f.awaitRoles(3, 0)
	f.wantFirstPasswordRefused()
	f.wantExact()
}

// TestRunbookNodeUser: the permissions suffice to join, replicate, move slots and fail over.
func TestRunbookNodeUser(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines+strings.ReplaceAll(harness.CodeBlocks(t, securityPage, "A user for the nodes", 1)[0], "<its password>", "SECRET"))
	f.spend()
	removal := submatch(t, "`(ACL SETUSER node .*?)`", harness.DocSection(t, securityPage, "Changing a password"))
	forNode := strings.NewReplacer("SETUSER default", "SETUSER node",
		`export REDISCLI_AUTH="$NEW_PASSWORD"`, "", `CONFIG SET requirepass "$NEW_PASSWORD"`, removal)
	for _, step := range harness.CodeBlocks(t, securityPage, "Changing a password", 3) {
		out := f.run(forNode.Replace(step), "NODE="+masters[0].Address, "OLD_PASSWORD=SECRET", "NEW_PASSWORD=NEW")
		if strings.Count(out, ": OK") != 2*len(f.nodes) {
			t.Fatalf("not every node answered OK:\n%s", out)
		}
	}
	f.moveSlot(masters[0], masters[1])
	masters[1].replica().do("CLUSTER", "FAILOVER")
	f.awaitRoles(3, 3)
	f.wantExact()
	for _, n := range f.nodes {
		if denied := n.do("ACL", "LOG"); strings.Contains(denied, "username node") {
			t.Errorf("%s denied %s", n.Address, denied)
		}
	}
}

func TestRunbookReplaceRunningNode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines)
	master := masters[0]
	for _, old := range []*managedNode{master.replica(), master} {
		empty := f.addNode(t.TempDir(), passwordLines)
		variables := []string{
			"NODE=" + masters[1].Address, "NEW=" + empty.Address, "OLD_ID=" + old.id(), "MASTER_ID=" + master.id(),
		}
		const promotion = 2
		want := []string{nodeAdded, "", "OK", nodeDeleted}
		f.wantOutput(old.id(), statusStep(t, "--json"), variables...)
		for i, step := range append(runbook(t, "Adding a replica", 2), runbook(t, "A running node", 2)...) {
			if f.spend(); i != promotion || old == master {
				f.wantOutput(want[i], step, variables...)
			}
		}
		f.lose(old)
		f.awaitRoles(3, 3)
	}
	f.wantExact()
}
