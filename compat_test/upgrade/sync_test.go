package upgrade

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/policy/plansync"
	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func syncTo(c *client, out, faults io.Writer) plansync.Sync {
	return plansync.Sync{Out: out, Errors: faults, Connect: func() (rueidis.Client, error) {
		return storeconn.Open("redis://127.0.0.1:"+c.port, "", nil)
	}}
}

// TestSyncReadsFilesAsBefore has both syncs list the changes for files that the last release accepts.
func TestSyncReadsFilesAsBefore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	binary := oldrelease.Server(t, oldrelease.Last)
	old := startBinary(t, binary, dirWithPolicies(t, monthPolicy), policyArgs)
	old.script("CL.ASSIGN a CYCLE 31@Asia/Tokyo", "CL.ASSIGN b PLAN pro", "CL.ASSIGN 1 PLAN pro EX 100000")
	changeOrSummary := regexp.MustCompile(`(?m)^["\d].*`)
	for _, file := range []string{
		"id,plan,billing day,timezone\na,pro,15,UTC\nb,,2026-01-15,nowhere\n",
		"Customer ID,id,plan,billing_cycle\na,1,,monthly\nb,2,,\n",
		"id;tier;cycle\na;pro;28\nb;;01 @ UTC\n",
		"id,plan in force,cycle,note\na,pro,,the usage is missing: down\n",
		"id,plan in force,plan,note\nb,pro,,the usage is missing: down\n",
		"customer,tier\nExported,,2026-01-02\nID,Plan,Cycle\na,Pro,15.0\n",
		"id,plan,customer_id,customer_id,,\n\"\"\"007\"\"\",pro,a,b,,\nid,plan,customer_id,customer_id\n",
		"id,i_d,p-lan,cycle,note\na,b,pro,3,",
	} {
		command := testenv.Command(binary, "sync", "--url", "redis://127.0.0.1:"+old.port, "--dry-run", "-")
		command.Stdin = strings.NewReader(file)
		want, oldErr := command.CombinedOutput()
		var got, faults strings.Builder
		sync := syncTo(old, &got, &faults)
		sync.DryRun = true
		if err := errors.Join(oldErr, sync.Run(strings.NewReader(file))); err != nil ||
			!slices.Equal(changeOrSummary.FindAllString(got.String(), -1), changeOrSummary.FindAllString(string(want), -1)) {
			t.Errorf("%q: %v\n%s%swant\n%s", file, err, &got, &faults, want)
		}
	}
}

func TestSyncOfATimeToTheLastRelease(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old := startBinary(t, oldrelease.Server(t, oldrelease.Last), dirWithPolicies(t, monthPolicy), policyArgs)
	var out strings.Builder
	if err := syncTo(old, &out, &out).Run(strings.NewReader("id,plan,cycle\na,pro,1768501807\n")); err != nil {
		t.Fatalf("%v: %s", err, &out)
	}
	old.wantBillingDay("a", "15T18:30:07@UTC")
}
