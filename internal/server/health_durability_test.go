package server

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/durability"
)

// awaitRisk lets the grace pass at once, until the server reports that it is at risk, or that it is not.
func awaitRisk(t *testing.T, s *Server, want bool) {
	t.Helper()
	eventually(t, "at risk is "+strconv.FormatBool(want), func() bool {
		s.durability.Check(s.clock.Uptime())
		s.durability.Check(s.clock.Uptime() + durability.Grace)
		return s.reportState().BudgetsAtRisk == want
	})
}

// withoutCalendar gives the server no AOF, and a policy file in which no limit follows the calendar.
func withoutCalendar(t *testing.T) func(*Config) {
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte("api minute 5/1m\napi:pro minute 50/1m\nstreams open 5 concurrent\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return withoutAOF(func(c *Config) { c.PolicyFile = path })
}

func TestWhatCountsAsABudget(t *testing.T) {
	parallel(t)
	for _, budget := range []string{
		"CL.ASSIGN acme PLAN pro", "CL.ASSIGN acme BLOCK EX 3600",
		"CL.PTHROTTLE k WINDOW 1000 MONTH", "CL.MTHROTTLE k WINDOW 1000 DAY 1", "CL.RESERVE t 60000 k 1000/month 1",
		"CL.DEBIT k WINDOW 1000 MONTH 5", "EVAL return(redis.call('CL.THROTTLE',KEYS[1],'WINDOW',9,'WEEK')) 1 k",
	} {
		t.Run(budget, func(t *testing.T) {
			s := startServer(t, withoutCalendar(t))
			c := dial(t, s)
			do := func(command string) {
				if reply := c.run(command); reply[0] == '-' {
					t.Fatalf("%s: %s", command, reply)
				}
			}
			for _, command := range []string{"CL.CHECK acme api 1", "CL.RESERVE r 60000 acme streams 1", "CL.MCHECK a 5/1h 1", "SET b 1"} {
				do(command)
			}
			awaitRisk(t, s, false)
			do(budget)
			awaitRisk(t, s, true)
		})
	}
}

// TestRiskBeginsAndEnds: the log has one warning for each time, and the remedy in it works.
func TestRiskBeginsAndEnds(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, withoutCalendar(t))
	c := dial(t, s)
	step := func(c *client, command string, atRisk bool) {
		t.Helper()
		if reply := c.run(command); reply[0] == '-' {
			t.Fatalf("%s: %s", command, reply)
		}
		awaitRisk(t, s, atRisk)
	}
	step(c, "CL.ASSIGN acme PLAN pro", true)
	step(c, "CL.UNASSIGN acme ALL", false)
	step(c, "CL.ASSIGN acme PLAN pro", true)

	replica := startServer(t, withoutAOF(withShippedPolicies(t)))
	follower := dial(t, replica)
	awaitRisk(t, replica, true) // by its file alone
	step(follower, "REPLICAOF 127.0.0.1 "+strconv.Itoa(s.config().Port), true)
	linkIsUp(t, replica)
	awaitRisk(t, s, true) // a replica is no protection
	awaitRisk(t, replica, false)
	step(c, "CONFIG SET appendonly yes", false)
	eventually(t, "two warnings", func() bool { return strings.Count(logged(), "Run CONFIG SET appendonly yes") == 2 })
}

func TestLoadedAssignmentsAreAtRisk(t *testing.T) {
	parallel(t)
	first := startServer(t, withoutCalendar(t))
	c := dial(t, first)
	c.expect("CL.ASSIGN acme PLAN pro", "OK")
	stopServer(t, first)
	awaitRisk(t, startServer(t, withoutAOF(func(c *Config) { c.Dir = first.config().Dir })), true)
}

// TestNodeWithoutSlotsIsNotAtRisk: it is a master only until it joins a cluster as a replica.
func TestNodeWithoutSlotsIsNotAtRisk(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) {
		inCluster(c)
		withoutAOF(withShippedPolicies(t))(c)
	})
	awaitRisk(t, s, false)
	dial(t, s).expect("CLUSTER ADDSLOTSRANGE 0 16383", "OK")
	awaitRisk(t, s, true)
}
