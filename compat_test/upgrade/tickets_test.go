package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const ticketFile = `tokens     month  1000/month
tokens:day month  10/day
bucket     n      100/36500d
sliding    n      100/29220d sliding
log        n      100/29220d log
streams    open   2 concurrent lease 1h
`

// ticketCommands run at billingTime. They are recorded in the fixtures, so only add to them for a later release.
var ticketCommands = []string{
	"CL.RESERVE t 86400000 less tokens 200", "CL.RESERVE t 86400000 more tokens 200",
	"CL.RESERVE t 86400000 kinds bucket 20 kinds sliding 20 kinds log 20",
	"CL.RESERVE t 86400000 user streams 1 org tokens 200 address 100/29220d_window 20",
	"CL.RESERVE t 86400000 settled tokens 200 settled streams 1", "CL.SETTLE t 86400000 0 settled tokens 70",
	"CL.SETTLE invoice 86400000 0 charged tokens 30",
	"CL.RESERVE first 86400000 busy streams 1", "CL.RESERVE second 86400000 busy streams 1",
	"CL.ASSIGN suspended EXTRA tokens month 500", "CL.CHECK suspended tokens 1100", "CL.ASSIGN suspended PLAN day",
	"CL.ASSIGN moved EXTRA tokens month 500 EXAT " + year2100, "CL.CHECK moved tokens 1200", "CL.ASSIGN moved CYCLE 15",
	"CL.ASSIGN topped EXTRA tokens month 500", "CL.RESERVE t 86400000 topped tokens 1400",
}

// lastToBeginAnew is 1.0.0, the last release in which a change of rule began a new count.
const lastToBeginAnew = "61873ffc"

// checkTicketsOf goes on with what ticketCommands have begun in a release's fixture.
func (c *client) checkTicketsOf(release string) {
	c.t.Helper()
	if _, err := os.Stat(filepath.Join("testdata", release, "notes")); err == nil { // it has moved usage
		c.checkCarried()
	} else {
		c.checkBegunAnew()
	}
}

// checkBegunAnew goes on with what ticketCommands have begun on a release that began a new count at each change.
func (c *client) checkBegunAnew() {
	c.t.Helper()
	c.checkSettling()
	// A top-up knows its period, and what an earlier period has had of it.
	c.wantCheck("suspended", "tokens 1", "allowed, 9 of 10/day")
	c.wantCheck("moved", "tokens 1", "allowed, 1299 of 1300/month:15")
	c.script("CL.UNASSIGN suspended PLAN", "CL.ASSIGN moved EXTRA tokens month 600 EXAT "+year2100)
	c.wantCheck("suspended", "tokens 1", "allowed, 399 of 1500/month")
	c.wantCheck("moved", "tokens 1", "allowed, 1398 of 1400/month:15")
}

// checkCarried goes on with what ticketCommands have begun on a release that has moved the usage at each change.
func (c *client) checkCarried() {
	c.t.Helper()
	c.checkSettling()
	c.wantCheck("suspended", "tokens 1", "over, 0 of 10/day")
	c.wantCheck("moved", "tokens 1", "allowed, 299 of 1500/month:15")
	c.script("CL.ASSIGN moved EXTRA tokens month 600 EXAT " + year2100)
	c.wantCheck("moved", "tokens 1", "allowed, 398 of 1600/month:15")
}

func (c *client) checkSettling() {
	c.t.Helper()
	for id, want := range map[string]string{"less": "200", "org": "200", "settled": "0"} {
		policy := field(c.do("CL.USAGE", id, "tokens"), "policies").Elements[0]
		if got := field(field(policy, "limits").Elements[0], "reserved").Text; got != want {
			c.t.Errorf("%s has reserved %s, want %s", id, got, want)
		}
	}
	// Each row has a command, and its status with the remaining tokens of each limit.
	for _, row := range [][2]string{
		// An open ticket takes nothing again, and books the difference once.
		{"CL.RESERVE t 86400000 less tokens 200", "0 800"},
		{"CL.SETTLE t 86400000 0 less tokens 50", "0 950"},
		{"CL.SETTLE t 86400000 0 less tokens 50", "0 950"},
		{"CL.SETTLE t 86400000 0 more tokens 350", "0 650"},
		{"CL.SETTLE t 86400000 0 kinds bucket 5 kinds sliding 6 kinds log 7", "0 95 94 93"},
		{"CL.SETTLE t 86400000 0 user streams 1 org tokens 80 address 100/29220d_window 8", "0 2 920 92"},
		// A settled ticket changes nothing.
		{"CL.SETTLE t 86400000 0 settled tokens 70", "0 930"},
		{"CL.RESERVE t 86400000 settled tokens 200 settled streams 1", "0 930 2"},
		{"CL.SETTLE invoice 86400000 0 charged tokens 30", "0 970"},
		{"CL.SETTLE another 86400000 0 charged tokens 30", "0 940"},
		// A place belongs to its ticket.
		{"CL.RESERVE third 86400000 busy streams 1", "1 0"},
		{"CL.RESERVE second 86400000 busy streams 1", "0 0"},
		{"CL.SETTLE first 86400000 0 busy streams 1", "0 1"},
		{"CL.RESERVE third 86400000 busy streams 1", "0 0"},
		{"CL.SETTLE t 86400000 0 topped tokens 1200", "0 300"},
	} {
		reply := c.do(wordsOf(row[0])...)
		got := reply.Elements[0].Text
		for _, limit := range reply.Elements[3].Elements {
			got += " " + limit.Elements[7].Text
		}
		if got != row[1] {
			c.t.Errorf("%s: got %s, want %s", row[0], got, row[1])
		}
	}
}

func TestStoredTickets(t *testing.T) {
	t.Parallel()
	eachRelease(t, "tickets", func(t *testing.T, release string) {
		for _, args := range []string{"--appendonly no", "--appendonly yes", "--limits-only yes"} {
			dir, want := fixture(t, release, "tickets")
			c := start(t, dir, testenv.FreePort(t), strings.Fields(policyArgs+" --shards 3 "+args)...)
			compare(t, c.policyKeys(), want)
			c.checkTicketsOf(release)
		}
	})
}

// TestTicketsAcrossReleases settles on one release what was reserved on the other.
func TestTicketsAcrossReleases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	binary := oldrelease.Server(t, oldrelease.Last)
	for _, oldLeads := range []bool{true, false} {
		// The replica's clock is ahead. One that lagged by a slow sync would show a token less in the bucket.
		newTime, oldTime := billingTime, billingTime.Add(time.Minute)
		if oldLeads {
			newTime, oldTime = oldTime, newTime
		}
		master := start(t, setClockTo(t, dirWithPolicies(t, ticketFile), newTime), testenv.FreePort(t), strings.Fields(policyArgs)...)
		replica := startBinary(t, binary, setClockTo(t, dirWithPolicies(t, ticketFile), oldTime), policyArgs)
		if oldLeads {
			master, replica = replica, master
		}
		replica.do("REPLICAOF", "127.0.0.1", master.port)
		replica.await("master_link_status:up", "INFO")
		master.script(ticketCommands...)
		replica.takeOver(master)
		replica.checkCarried()
	}
}

// TestCountThatBeganAnew goes on changing the limit of a caller whom 1.0.0 has given a new count and left the old counter.
func TestCountThatBeganAnew(t *testing.T) {
	t.Parallel()
	dir, _ := fixture(t, lastToBeginAnew, "tickets")
	c := start(t, dir, testenv.FreePort(t), strings.Fields(policyArgs)...)
	c.wantCheck("moved", "tokens 5", "allowed, 1295 of 1300/month:15")
	c.script("CL.ASSIGN moved CYCLE 10")
	c.wantCheck("moved", "tokens 1", "allowed, 1294 of 1300/month:10")
	c.script("CL.ASSIGN moved CYCLE 15", "CL.ASSIGN moved LIMIT tokens month 1000/month:20")
	c.wantCheck("moved", "tokens 1", "allowed, 1293 of 1300/month:20")

	// An edit of the file finds the usage too, although it brings back the rule of the new count.
	c.script("CL.UNASSIGN moved LIMIT tokens month")
	for _, row := range [][2]string{{"1000/month:20", "1292 of 1300/month:20"}, {"1000/month", "1291 of 1300/month:15"}} {
		check(t, os.WriteFile(filepath.Join(dir, "policies.conf"), []byte(strings.Replace(ticketFile, "1000/month", row[0], 1)), 0o644))
		c.script("CL.POLICY LOAD")
		c.wantCheck("moved", "tokens 1", "allowed, "+row[1])
	}
}
