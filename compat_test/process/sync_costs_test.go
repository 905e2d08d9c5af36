package process_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestSyncSaysWhatItCosts(t *testing.T) {
	t.Parallel()
	n := harness.StartSingleStore(t, withPlans(t)...)[0]
	run := harness.SyncRun{URL: n.URL()}
	const rows = 600 // more than one pipeline
	run.Want(t, harness.ManyCustomers(rows, "pro"), 0, "downgrades: 0\n")

	emptied, costs := harness.ManyCustomers(rows, ""), "downgrades: 600 (api month: 600)\n"
	const refusal = "nothing was changed: 600 of the 600 customers would be downgraded, which is more than 10%: if the file is right, add --max-changes 600"
	run.Want(t, emptied, 1, costs, refusal)
	run.With("--dry-run").Want(t, emptied, 1, costs, refusal,
		"\"customer-1\": plan pro -> (none)\n  downgrade of api month: 20/month:2 -> 10/month:2\n")
	run.With("--max-changes", "599").Want(t, emptied, 1, costs, "600 to change", "nothing was changed", "allows 599")
	run.With("--max-changes", "599", "--dry-run").Want(t, emptied, 1, "allows 599")
	run.With("--max-changes", "-1").Want(t, emptied, 1, "0 or more")
	run.With("--max-changes", "0").Want(t, harness.ManyCustomers(rows, "pro"), 0, "0 changed, 600 unchanged")
	run.With("--max-changes", "600").Want(t, emptied, 0, costs, "600 changed")

	const export = "Nr,Customer ID,tier,billing_cycle_anchor,timezone\n7,acme,team,2026-01-15T23:30:00Z,Europe/Berlin\n"
	run.With("--max-changes", "0").Want(t, export, 1, "allows 0")
	run.With("--max-changes", "1").Want(t, export, 0, `columns used: "Customer ID" as the id, `, `columns ignored: "Nr"`)
	wantCycle(t, n, "acme", "15T23:30@UTC")
	run.Want(t, export, 0, "0 changed")
	run.With("--column", "id=Nr", "--column", "zone=").Want(t, export, 0, "1 changed")
	wantRule(t, n, "7", "30/month:15")
}

func wantCycle(t *testing.T, n *harness.StoreNode, id, cycle string) {
	t.Helper()
	if got := n.Do(t, "CL.USAGE", id); !strings.Contains(got, cycle) {
		t.Errorf("%s has %s, want the billing day %s", id, got, cycle)
	}
}

// TestSyncGivesNoSecondMonth has a month that began an hour ago, and an anchor that is a second later.
func TestSyncGivesNoSecondMonth(t *testing.T) {
	t.Parallel()
	n := harness.StartSingleStore(t, withPlans(t)...)[0]
	began := time.Now().UTC().Add(-time.Hour).Truncate(time.Minute).Add(time.Second)
	cycle := began.Format("2T15:04:05@UTC")
	n.Do(t, "CL.ASSIGN", "acme", "CYCLE", cycle)
	export := fmt.Sprintf("id,plan,cycle\nacme,pro,%d\n", began.Add(time.Second).Unix())
	run := harness.SyncRun{URL: n.URL()}
	run.Want(t, export, 0, `warning: "acme": the billing day stays for now`, "1 changed")
	run.Want(t, export, 0, `warning: "acme": the billing day stays for now`, "0 changed")
	wantCycle(t, n, "acme", cycle)
}

// TestSyncForetellsSuspension compares the sync's count with what the server then does.
func TestSyncForetellsSuspension(t *testing.T) {
	t.Parallel()
	arguments := withPlans(t)
	harness.WriteText(t, arguments[1], "api n 10/year\napi:daily n 1/day\napi:bucket n 1/1s\napi:pro n 20/year\n")
	n := harness.StartSingleStore(t, arguments...)[0]
	for plan, suspended := range map[string]int{"daily": 1, "bucket": 1, "pro": 0} {
		n.Do(t, "CL.ASSIGN", plan, "EXTRA", "api", "n", 5)
		harness.SyncRun{URL: n.URL()}.Want(t, "id,plan\n"+plan+","+plan+"\n", 0, fmt.Sprint("top-ups that are suspended: ", suspended))
		if usage := n.Do(t, "CL.USAGE", plan); strings.Contains(usage, "is suspended") != (suspended == 1) {
			t.Errorf("%s: %s", plan, usage)
		}
	}
}

// TestSyncAndCancellation also has the rights that the manual of 0.5.0 gave the sync.
func TestSyncAndCancellation(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, withPlans(t)...)[0]
	harness.Store{n}.AddUser(t, "~* +@connection +cl.usage +cl.scan +cl.reset +cl.assign +cl.unassign +cl.policy|list +eval")
	run := harness.SyncRun{URL: "redis://" + harness.AppUser + "@" + n.Address, Password: harness.AppPassword}
	n.Do(t, "CL.ASSIGN", "acme", "PLAN", "pro", "EX", 100_000)
	cancelled := n.Do(t, "GET", "cl:{acme}")

	const warning = `warning: "acme": the plan stays temporary`
	run.Want(t, "id,plan\nacme,\n", 0, "0 changed")
	run.Want(t, "id,plan in force,billing day,state,note\nacme,pro,,,\n", 0, "0 changed")
	run.With("--dry-run").Want(t, "id,plan\nacme,pro\n", 0, warning)
	run.Want(t, "id,plan\nacme,pro\n", 0, warning, "0 changed")
	if n.Do(t, "GET", "cl:{acme}") != cancelled {
		t.Errorf("the cancellation is undone: %s", n.Do(t, "CL.USAGE", "acme"))
	}
	n.Do(t, "CL.ASSIGN", "acme", "PLAN", "pro", "EXAT", 1) // a trial ends, and the file says that it was bought
	run.Want(t, "id,plan\nacme,pro\n", 0, "1 changed")
	if strings.Contains(n.Do(t, "INFO", "commandstats"), "cmdstat_eval") {
		t.Error("the sync has run a script")
	}
}

func TestSyncWithServerThatRefusesAll(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, withPlans(t, "--maxmemory-policy", "noeviction")...)[0]
	harness.Store{n}.AddUser(t, "~* +@all")
	run := harness.SyncRun{URL: "redis://" + harness.AppUser + "@" + n.Address, Password: harness.AppPassword}
	send := func(line string) {
		var words []any
		for word := range strings.FieldsSeq(line) {
			words = append(words, word)
		}
		n.Do(t, words...)
	}
	for _, c := range []struct{ want, cause, cure string }{
		{"NOREPLICAS", "CONFIG SET min-replicas-to-write 1", "CONFIG SET min-replicas-to-write 0"},
		{"OOM", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0"},
		{"READONLY", fmt.Sprint("REPLICAOF 127.0.0.1 ", testenv.FreePort(t)), "REPLICAOF NO ONE"},
		{"NOPERM", "ACL SETUSER " + harness.AppUser + " -cl.assign", "ACL SETUSER " + harness.AppUser + " +cl.assign"},
		{"and 1195 more were refused: NOPERM", "ACL SETUSER " + harness.AppUser + " resetkeys", "ACL SETUSER " + harness.AppUser + " allkeys"},
	} {
		send(c.cause)
		if out := run.Want(t, harness.ManyCustomers(1200, "pro"), 1); strings.Count(out, c.want) != 1 || strings.Count(out, "\n") > 8 {
			t.Errorf("want one line with %s:\n%s", c.want, out)
		}
		send(c.cure)
	}
	run.Want(t, harness.ManyCustomers(1200, "pro"), 0, "1200 changed")
}

// TestSyncKeepsUsage changes a plan and a billing day at once. Under the old billing day, the new plan's month would be a fresh one.
func TestSyncKeepsUsage(t *testing.T) {
	t.Parallel()
	arguments, now := withPlans(t), time.Now().UTC()
	harness.WriteText(t, arguments[1], fmt.Sprintf("api n 100/month:%d\napi:pro n 50/month\n", now.AddDate(0, 0, -15).Day()))
	n := harness.StartSingleStore(t, arguments...)[0]
	n.Do(t, "CL.ASSIGN", "acme", "CYCLE", now.Add(-time.Hour).Format("2T15:04:05@UTC"))
	n.Do(t, "CL.CHECK", "acme", "api", 7)
	harness.SyncRun{URL: n.URL()}.Want(t, fmt.Sprintf("id,plan,cycle\nacme,pro,%d\n", now.AddDate(0, 0, -10).Unix()), 0, "1 changed")
	if got := n.Do(t, "CL.CHECK", "acme", "api", 0); !strings.Contains(got, " 50 43 ") {
		t.Errorf("after the sync, acme has %s, want 43 of 50 left", got)
	}
}
