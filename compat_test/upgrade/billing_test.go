package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// billingFile has rules of 0 and unlimited, and other spellings, which 0.4.0 cannot read.
const billingFile = `api        month  100 per month
api:pro    month  1k/month
api:max    month  unlimited/month
api:off    month  0/month
zoned      month  100/month@Asia/Tokyo
fixed      month  100/month:20
fixed      day    200 per day
window     n      100/29220d window
window:pro n      200/29220d window
sliding    n      100/29220d sliding
log        n      100/29220d log
`

// billingTime is when billingCommands run. A server continues from the time in its files, so the
// months of a fixture are current whenever it is opened before then.
var billingTime = time.Date(2051, time.January, 22, 12, 0, 0, 0, time.UTC)

// setClock writes an empty snapshot, from which a server in dir takes billingTime.
func setClock(t *testing.T, dir string) string { return setClockTo(t, dir, billingTime) }

func setClockTo(t *testing.T, dir string, now time.Time) string {
	var file bytes.Buffer
	check(t, persistence.NewRDBWriter(&file, persistence.RDBHeader{ClockNanos: now.UnixNano()}).Close())
	check(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), file.Bytes(), 0o644))
	return dir
}

// billingCommands are recorded in the fixtures, so only add to them for a later release.
var billingCommands = []string{
	"CL.ASSIGN day CYCLE 31", "CL.ASSIGN zone CYCLE 15@Europe/Berlin", "CL.ASSIGN utc CYCLE 01@UTC",
	"CL.CHECK day api 7", "CL.CHECK zone api 7 fixed 7",
	"CL.ASSIGN monthly EXTRA api month 500", "CL.CHECK monthly api 120",
	"CL.ASSIGN bounded EXTRA api month 500 EXAT " + year2100,
	"CL.ASSIGN brief EXTRA api month 500 EXAT 2558304000", // 2051-01-26
	"CL.ASSIGN daily EXTRA fixed day 30",
	"CL.ASSIGN own CYCLE 15", "CL.ASSIGN own LIMIT api month 60/month",
	"CL.ASSIGN first CYCLE 15", "CL.ASSIGN first LIMIT api month 60/month:1",
	"CL.ASSIGN extra EXTRA window n 50 EXAT " + year2100, "CL.ASSIGN extra EXTRA sliding n 60 EXAT " + year2100,
	"CL.ASSIGN extra EXTRA log n 70 EXAT " + year2100, "CL.CHECK extra window 120 sliding 120 log 120",
	"CL.ASSIGN all PLAN pro", "CL.ASSIGN all CYCLE 15@Europe/Berlin", "CL.ASSIGN all EXTRA window n 10 EXAT " + year2100,
	"CL.ASSIGN all EXTRA window n 25 EXAT " + year2100, "CL.ASSIGN all EXTRA api month 500", "CL.CHECK all window 7 api 7",
	"CL.ASSIGN max PLAN max", "CL.ASSIGN off PLAN off",
	"CL.ASSIGN zero LIMIT api month 0/month", "CL.ASSIGN free LIMIT api month unlimited/month",
	"CL.ASSIGN spelled LIMIT api month 10k_per_month",
}

// checkBilling decides by what billingCommands have stored, and then changes it.
func (c *client) checkBilling() {
	c.t.Helper()
	for filter, want := range map[string]string{"PLAN pro": `["all"]`, "USED 80": `["extra"]`} {
		if got := c.scan(filter); got != want {
			c.t.Errorf("CL.SCAN %s: got %s, want %s", filter, got, want)
		}
	}
	for _, row := range [][3]string{
		{"day", "api 1", "allowed, 92 of 100/month:31"},
		{"day", "zoned 1", "allowed, 99 of 100/month:31@Asia/Tokyo"},
		{"zone", "api 1", "allowed, 92 of 100/month:15@Europe/Berlin"},
		{"zone", "zoned 1", "allowed, 99 of 100/month:15@Europe/Berlin"},
		{"zone", "fixed 1", "allowed, 92 of 100/month:20, 192 of 200/day"},
		{"utc", "zoned 1", "allowed, 99 of 100/month"},
		{"monthly", "api 1", "allowed, 479 of 600/month"},
		{"bounded", "api 1", "allowed, 599 of 600/month"},
		{"brief", "api 1", "allowed, 599 of 600/month"},
		{"daily", "fixed 1", "allowed, 99 of 100/month:20, 229 of 230/day"},
		{"own", "api 1", "allowed, 59 of 60/month:15"},
		{"first", "api 1", "allowed, 59 of 60/month"},
		{"extra", "window 31", "over, 30 of 150/29220d window"},
		{"extra", "sliding 1", "allowed, 39 of 160/29220d sliding"},
		{"extra", "log 1", "allowed, 49 of 170/29220d log"},
		{"all", "api 1", "allowed, 1492 of 1500/month:15@Europe/Berlin"},
		{"all", "window 1", "allowed, 217 of 225/29220d window"},
		{"max", "api 1000", "allowed, 999999999999000 of 1000000000000000/month"},
		{"free", "api 1000", "allowed, 999999999999000 of 1000000000000000/month"},
		{"off", "api 1", "over, 0 of 1/month"},
		{"zero", "api 1", "over, 0 of 1/month"},
		{"spelled", "api 1", "allowed, 9999 of 10000/month"},
	} {
		c.wantCheck(row[0], row[1], row[2])
	}
	c.script("CL.UNASSIGN all PLAN", "CL.UNASSIGN zone CYCLE", "CL.UNASSIGN extra EXTRA window n", "CL.ASSIGN extra EXTRA log n 90 EXAT "+year2100)
	c.wantCheck("all", "window 1", "allowed, 116 of 125/29220d window")
	c.wantCheck("zone", "api 1", "allowed, 91 of 100/month")
	c.wantCheck("extra", "window 1", "over, 0 of 100/29220d window")
	c.wantCheck("extra", "log 1", "allowed, 68 of 190/29220d log")

	// A top-up is not granted in a period of another kind, and what is left of it applies again in its own.
	c.script("CL.ASSIGN monthly LIMIT api month 10/day")
	c.wantCheck("monthly", "api 1", "allowed, 9 of 10/day")
	c.script("CL.ASSIGN monthly LIMIT api month 10/29220d_window")
	c.wantCheck("monthly", "api 1", "over, 0 of 10/29220d window")
	c.script("CL.UNASSIGN monthly LIMIT api month")
	c.wantCheck("monthly", "api 1", "allowed, 478 of 600/month")

	// A top-up ends with its month, wherever a new billing day puts that, but never after its given end.
	for _, row := range [][3]string{{"monthly", "02-01", "02-10"}, {"bounded", "02-01", "02-10"}, {"brief", "01-26", "01-26"}} {
		c.wantExtraEnd(row[0], row[1])
		c.do("CL.ASSIGN", row[0], "CYCLE", "10")
		c.wantExtraEnd(row[0], row[2])
	}
	c.wantCheck("monthly", "api 1", "allowed, 477 of 600/month:10")
}

// wantExtraEnd compares the end of a caller's last assignment, which is its top-up, with a day in 2051.
func (c *client) wantExtraEnd(id, day string) {
	c.t.Helper()
	assignments := field(c.do("CL.USAGE", id, "api"), "assignments").Elements
	seconds, err := strconv.ParseInt(field(assignments[len(assignments)-1], "ends_at").Text, 10, 64)
	check(c.t, err)
	if got := time.Unix(seconds, 0).UTC().Format(time.DateTime); got != "2051-"+day+" 00:00:00" {
		c.t.Errorf("the top-up of %s ends at %s, want %s", id, got, day)
	}
}

// field returns a value of a map in RESP2.
func field(reply respclient.Reply, name string) respclient.Reply {
	return reply.Elements[1+slices.IndexFunc(reply.Elements, func(r respclient.Reply) bool { return r.Text == name })]
}

func TestStoredBilling(t *testing.T) {
	t.Parallel()
	eachRelease(t, "billing", func(t *testing.T, release string) {
		for _, appendOnly := range []string{"no", "yes"} {
			dir, want := fixture(t, release, "billing")
			c := start(t, dir, testenv.FreePort(t), strings.Fields(policyArgs+" --shards 3 --appendonly "+appendOnly)...)
			compare(t, c.policyKeys(), want)
			c.checkBilling()
		}
	})
}

// TestBillingIsStoredAsBefore lets an old node of a cluster read what a new one has assigned.
func TestBillingIsStoredAsBefore(t *testing.T) {
	t.Parallel()
	eachRelease(t, "billing", func(t *testing.T, release string) {
		_, want := fixture(t, release, "billing")
		c := start(t, setClock(t, dirWithPolicies(t, billingFile)), testenv.FreePort(t), strings.Fields(policyArgs)...)
		c.script(billingCommands...)
		hasExtra := regexp.MustCompile(`x\w+:\w+`).MatchString // 0.5.0 stored these without their period
		compare(t, slices.DeleteFunc(c.policyKeys(), hasExtra), slices.DeleteFunc(want, hasExtra))
	})
}

func TestBillingOfOldMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old := startBinary(t, oldrelease.Server(t, oldrelease.Last), setClock(t, dirWithPolicies(t, billingFile)), policyArgs)
	c := start(t, dirWithPolicies(t, billingFile), testenv.FreePort(t), strings.Fields(policyArgs+" --replicaof 127.0.0.1 "+old.port)...)
	c.await("master_link_status:up", "INFO")
	old.script(billingCommands...)
	c.takeOver(old)
	c.checkBilling()
}
