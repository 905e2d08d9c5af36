package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The buckets of changeFile regain a token in an hour, and during a trial in ten hours.
const changeFile = `api        month  1000/month
web        n      100/100h
web:trial  n      100/1000h
web:big    n      100/100h burst 500
`

// testClockArgs lets a server that has loaded a snapshot move its clock.
const testClockArgs = policyArgs + " --test-mode yes --enable-debug-command yes"

// checkBillingTimes moves the clock past the time of day at which the month of tonight ends.
func (c *client) checkBillingTimes() {
	c.t.Helper()
	c.wantCheck("minutes", "api 1", "allowed, 989 of 1000/month:15")
	c.wantCheck("zoned", "api 1", "allowed, 299 of 1500/month:31@Europe/Berlin")
	c.wantBillingDay("minutes", "15T18:30")
	c.wantBillingDay("zoned", "31T06:05:07@Europe/Berlin")
	c.script("DEBUG ADVANCE-CLOCK 21600000") // to 18:00
	c.wantCheck("tonight", "api 1", "allowed, 969 of 1000/month:22")
	c.script("DEBUG ADVANCE-CLOCK 3600000")
	c.wantCheck("tonight", "api 1", "allowed, 999 of 1000/month:22")
}

// wantBillingDay compares a caller's first assignment, since the rule in a reply has no time.
func (c *client) wantBillingDay(id, want string) {
	c.t.Helper()
	if got := field(field(c.do("CL.USAGE", id, "api"), "assignments").Elements[0], "value").Text; got != want {
		c.t.Errorf("the billing day of %s is %s, want %s", id, got, want)
	}
}

// checkNotes asks for answers that a server without the notes would not give.
func (c *client) checkNotes() {
	c.t.Helper()
	c.script("CL.ASSIGN fresh CYCLE 22T11:30")
	c.wantCheck("fresh", "api 1", "allowed, 949 of 1000/month:22") // no second fresh month

	// Both plans ended 10.5 hours ago, and their buckets have refilled by the policy's own rule since.
	c.script("DEBUG ADVANCE-CLOCK 41400000")
	c.wantCheck("trial", "web 1", "allowed, 29 of 100/100h")
	c.wantCheck("cut", "web 1", "allowed, 9 of 100/100h")
}

func TestStoredBillingTimes(t *testing.T) {
	t.Parallel()
	testStoredChanges(t, "billing-times", (*client).checkBillingTimes)
}

func TestStoredNotes(t *testing.T) {
	t.Parallel()
	testStoredChanges(t, "notes", (*client).checkNotes)
}

func testStoredChanges(t *testing.T, name string, verify func(*client)) {
	eachRelease(t, name, func(t *testing.T, release string) {
		for unused := range storedFiles {
			dir, want := fixture(t, release, name)
			c := startFrom(t, dir, unused, policyArgs)
			compare(t, c.policyKeys(), want)
			c.do("SAVE")
			verify(start(t, withSnapshotOf(t, dir), testenv.FreePort(t), strings.Fields(testClockArgs+" --save")...))
		}
	})
}

// withSnapshotOf returns a new folder with changeFile and the snapshot of another, since only a server without an AOF moves its clock.
func withSnapshotOf(t *testing.T, from string) string {
	snapshot, err := os.ReadFile(filepath.Join(from, "dump.rdb"))
	check(t, err)
	dir := dirWithPolicies(t, changeFile)
	check(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), snapshot, 0o644))
	return dir
}
