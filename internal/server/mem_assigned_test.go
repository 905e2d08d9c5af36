package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const assignedPolicies = `
api         minute  60/1m
api         month   1000/month
api:pro     month   9000/month
tokens      month   10000/month
tokens:pro  month   90000/month
streams     open    2 concurrent  lease 30s
`

var midJanuary = time.Date(time.Now().Year()+1, time.January, 15, 12, 0, 0, 0, time.UTC)

func startForAssigned(t *testing.T, most int64) (*Server, *client) {
	s := startFrozenServer(t, midJanuary, policyFileWith(t, assignedPolicies, func(c *Config) {
		c.Shards, c.MaxMemoryBytes, c.LogLevel = 3, most, "warning" // each assignment is a notice
	}))
	eventually(t, "memory is weighed", func() bool { return s.maxmemory.OtherBytes() > 0 })
	return s, dial(t, s)
}

func TestFloodDoesNotShutOutAssignedCallers(t *testing.T) {
	parallel(t)
	const most = startupBytes + roomForKeys
	for name, row := range map[string]struct {
		payers int
		call   string
	}{
		"few payers":            {500, "CL.CHECK payer# tokens 1"},
		"two limits each":       {4000, "CL.CHECK payer# api 1 tokens 1"},
		"most memory is payers": {16_000, "CL.CHECK payer# tokens 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s, c := startForAssigned(t, most)
			everyPayer := func(when, call string) {
				t.Helper()
				if refused := pipeline(t, s, call, 0, row.payers, 1); refused > 0 {
					t.Fatalf("%s: %d of %d payers got OOM", when, refused, row.payers)
				}
			}
			flood := func(call string) {
				t.Helper()
				if refused := pipeline(t, s, call, 0, roomForKeys/45, 1); refused == 0 {
					t.Fatalf("%s: the flood has not filled the server", call)
				}
			}
			newCustomer := func(name string) {
				t.Helper()
				c.expect("CL.ASSIGN "+name+" PLAN pro", "OK")
				expectReplies(t, c, "CL.CHECK "+name+" api 1 tokens 1 => [0 *")
			}
			everyPayer("at sign-up", "CL.ASSIGN payer# PLAN pro")
			everyPayer("in January", row.call)
			flood("CL.CHECK january# tokens 1")
			newCustomer("acme")

			setTime(s, midJanuary.AddDate(0, 1, 0))
			flood("CL.CHECK february# tokens 1")
			everyPayer("in February", row.call)
			newCustomer("globex")

			// Tickets and permits get room beyond the cap, but not the reserve either.
			setTime(s, midJanuary.AddDate(0, 2, 0))
			flood("CL.RESERVE t 86400000 march# streams 1")
			everyPayer("in March", row.call)
			if kept := s.maxmemory.KeptBytes(); kept > most {
				t.Errorf("%d bytes are kept, want at most %d", kept, most)
			}
		})
	}
}

// The sizes are those of docs/operate/memory.md, for names as long as a UUID.
func TestSizedServerRefusesNobody(t *testing.T) {
	parallel(t)
	const counter, plan, longLimits, name = 72, 108, 2, "-abcdef-abcdef-abcdef-abcdef"
	for _, row := range []struct{ payers, free int }{{0, 20_000}, {4000, 16_000}, {19_000, 1000}} {
		for _, reserve := range []int{0, longLimits * counter} { // a server may have been sized without it
			s, _ := startForAssigned(t, int64(startupBytes+row.free*counter+row.payers*(plan+counter+reserve))*3/2)
			refused := pipeline(t, s, "CL.ASSIGN p#"+name+" PLAN pro", 0, row.payers, 1) +
				pipeline(t, s, "CL.CHECK p#"+name+" tokens 1", 0, row.payers, 1) +
				pipeline(t, s, "CL.CHECK f#"+name+" tokens 1", 0, row.free, 1)
			kept := s.maxmemory.Kept()
			if warns := problem.IsNearKeptCap(kept.Bytes, kept.CapBytes); refused > 0 || (warns && reserve > 0) {
				t.Errorf("%+v, sized with a reserve of %d: %d calls got OOM, and %d of %d bytes are kept", row, reserve, refused, kept.Bytes, kept.CapBytes)
			}
		}
	}
}

func TestEveryCallOfAnAssignedCallerGetsRoom(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"} {
		c.expect("CL.ASSIGN "+name+" CYCLE 15", "OK")
	}
	expectReplies(t, c, `
		CL.ASSIGN j LIMIT api minute 100/day => OK
		CL.ASSIGN mallory BLOCK => OK`)
	c.do("CL.ASSIGN", "i", "LIMIT", "api", "minute", "100/24h log")

	causeShortage(t, s, c, engine.ForNewKeys)
	expectReplies(t, c, "CL.MCHECK h tokens 1 {h}alice tokens 1 user tokens 1 => [0 *")

	causeShortage(t, s, c, engine.ForAssignments)
	expectNoEffect(t, c, lines(`
		CL.ASSIGN new CYCLE 15
		CL.CHARGE mallory tokens 1
		CL.RESERVE t 60000 new streams 1
		CL.MCHECK a tokens 1 new tokens 1
		CL.MCHECK a tokens 1 {a}bob tokens 0
		CL.MCHECK a tokens 1 new 5/month 1
		CL.RESERVE t 60000 new tokens 1 a tokens 1`)...)
	expectReplies(t, c, `
		CL.CHECK a tokens 0 => [0 *
		CL.CHECK a tokens 1 => [0 *
		CL.CHARGE b tokens 1 => [0 *
		CL.MCHECK new api 1 c tokens 1 => [0 *
		CL.RESERVE t 86400000 new streams 1 other api 1 d tokens 50 => [0 *
		CL.SETTLE t 120000 0 new streams 1 other api 1 d tokens 70 => [0 *
		CL.SETTLE u 259200000 0 e tokens 5 => [0 *
		CL.RESET f tokens month 7 => OK
		CL.CHECK a login 2 => [0 *
		CL.CHECK a login 1 => [1 0 86400000 *
		CL.CHECK i api 1 => [0 *
		CL.CHECK i api 20 => [0 *
		CL.CHECK j api 1 => [0 *
		CL.ASSIGN a EXTRA tokens month 500 => OK
		CL.UNASSIGN a ALL => 1
		MULTI => OK
		CL.CHECK g tokens 1 => QUEUED
		EXEC => [[0 *`)
	if got := c.do("EVAL", "return redis.call('CL.CHECK', 'b', 'trial', 1)", "0"); !fits("[0 *", got) {
		t.Errorf("a script got %s", got)
	}
	expectReplies(t, c, `CL.USAGE b trial => * "month" * "used" 1 *`)
	// An assigned caller vouches only for its own call.
	expectNoEffect(t, c, []string{"EVAL", "redis.call('CL.MCHECK', 'b', 'api', 1) redis.call('CL.ACQUIRE', 'permit', 1, 60000, 'id')", "0"})

	causeShortage(t, s, c, engine.ForAssignedCallers)
	expectNoEffect(t, c, lines("CL.CHECK j tokens 1\nCL.CHECK j tokens 0\nCL.RESERVE v 60000 j api 1")...)
}

func TestReserveIsTheSameOnAReplicaAndAfterALoad(t *testing.T) {
	parallel(t)
	const most = startupBytes + roomForKeys
	master, admin := startForAssigned(t, most)
	replica, c := startForAssigned(t, most)
	pipeline(t, master, "CL.ASSIGN early# PLAN pro", 0, 500, 1)
	admin.expect("CONFIG SET repl-diskless-sync-delay 0", "OK")
	follows(t, replica, testenv.Address(master.config().Port))
	pipeline(t, master, "CL.ASSIGN late# PLAN pro", 0, 500, 1)
	pipeline(t, master, "CL.UNASSIGN early# ALL", 0, 100, 1)
	caughtUp(t, admin, c)
	want := master.maxmemory.Kept().CapBytes
	if reserve := most/16*15 - want; reserve < 900*2*45 || reserve > 900*2*60 {
		t.Errorf("%d bytes are reserved for 900 callers with two short-named counters", reserve)
	}
	eventually(t, fmt.Sprint("the replica's cap is ", want), func() bool { return replica.maxmemory.Kept().CapBytes == want })

	admin.expect("SAVE", "OK")
	stopServer(t, master)
	restarted := startFrozenServer(t, midJanuary, func(c *Config) { *c = *master.config(); c.Shards = 2 })
	eventually(t, fmt.Sprint("the cap after a load is ", want), func() bool { return restarted.maxmemory.Kept().CapBytes == want })
}
