package server

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/slot"
)

// What the commands of triples decide is in the scenarios of package policycmd. These tests are about
// the ways in which they reach it, and where their keys go.

const ticketPolicies = `
api      minute  60/1m
tokens   month   10000/month
streams  open    2 concurrent  lease 30s
`

// usedAndReserved matches CL.USAGE for a policy of one limit.
func usedAndReserved(used, reserved int) string {
	return fmt.Sprintf(`* "used" %d * "reserved" %d *`, used, reserved)
}

// callersOnOwnShards returns as many callers as the server has shards, each on another.
func callersOnOwnShards(s *Server) []string {
	callers := make([]string, s.shards.Count())
	for i, found := 0, 0; found < len(callers); i++ {
		if name := fmt.Sprint("caller", i); callers[s.shards.OfKey([]byte(name))] == "" {
			callers[s.shards.OfKey([]byte(name))] = name
			found++
		}
	}
	return callers
}

func TestTicketsInEveryWay(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, policyFileWith(t, ticketPolicies, configure))
		c, callers := dial(t, s), callersOnOwnShards(s)
		expectReplies(t, c, strings.NewReplacer("USER", callers[0], "ORG", callers[len(callers)-1]).Replace(`
			CL.MCHECK USER api 1 ORG tokens 10001 => [1 1 -1 [["api" "minute" "60/1m" "local" 0 0 60 60 -1 0 0 0 0] ["tokens" * 0 0 1]]]
			CL.RESERVE a 60000 USER api 1 ORG tokens 2000 ORG streams 1 => [0 1 -1 *
			CL.USAGE ORG tokens => `+usedAndReserved(2000, 2000)+`
			CL.SETTLE a 60000 0 USER api 1 => [0 0 -1 *
			CL.USAGE ORG streams => `+usedAndReserved(0, 0)+`
			CL.USAGE ORG tokens => `+usedAndReserved(2000, 0)+`
			MULTI => OK
			CL.RESERVE b 60000 USER api 1 ORG tokens 2000 => QUEUED
			CL.SETTLE b 60000 0 USER api 1 ORG tokens 500 => QUEUED
			CL.SETTLE b 60000 0 USER api 1 ORG tokens 500 => QUEUED
			EXEC => [[0 * 10000 6000 *] [0 * 10000 7500 *] [0 * 10000 7500 *]]
			EVAL return{redis.call('cl.reserve','c',9000,KEYS[1],'api',1,KEYS[2],'tokens',99)[1]} 2 USER ORG => [0]
			EVAL return{redis.call('cl.settle','c',9000,0,KEYS[1],'api',1,KEYS[2],'tokens',9)[1]} 2 USER ORG => [0]
			EVAL_RO return{redis.call('cl.settle','d',9000,0,KEYS[1],'api',1)} 1 USER => -ERR Write commands are not allowed*
			CL.USAGE ORG tokens => `+usedAndReserved(2509, 0)+`
			CL.MCHECK key 10/1m 4 => [0 0 -1 [["" "" "10/1m" "local" 0 0 10 6 -1 24000 0 0 0]]]
			CL.THROTTLE key 9 10 60 => [0 10 5 -1 30]
			SELECT 1 => OK
			CL.SETTLE b 60000 0 USER tokens 5 => [0 * 10000 9995 *
			CL.MCHECK USER api => -ERR wrong number of arguments. Usage: cl.mcheck <caller> *
			CL.RESERVE a 60000 USER api 1 ORG => -ERR each caller needs a limit and a quantity*
			COMMAND GETKEYS CL.SETTLE a 1 0 x api 1 y 5/1m 1 => ["x" "y"]
			COMMAND GETKEYS CL.RESERVE a 1 x api 1 y 5/1m 1 => ["x" "y"]`))
	})
}

// TestCallersOfOneSlotShareAShard: a user's call with their organisation needs no step over shards.
func TestCallersOfOneSlotShareAShard(t *testing.T) {
	parallel(t)
	s := newServer(t, func(c *Config) { c.Shards = 16 })
	serveLoaded(t, s)
	c := dial(t, s)
	c.run("CL.RESERVE r 60000 {acme}alice 1/1h 1 acme 1/1h 1")
	for _, key := range []string{"{acme}alice", "cl:{acme}:api:minute:60/1m", strings.Trim(c.run("KEYS cl:*"), `["]`)} {
		if got, want := s.shards.OfKey([]byte(key)), s.shards.OfKey([]byte("acme")); got != want {
			t.Errorf("%s is on shard %d, and acme on %d", key, got, want)
		}
	}
}

func TestTicketBounds(t *testing.T) {
	parallel(t)
	file := ticketPolicies
	for i := range 16 {
		file += fmt.Sprintf("wide l%d 100/1m\nlong %s%d 5 concurrent\n", i, strings.Repeat("x", 60), i)
	}
	c := dial(t, startServer(t, policyFileWith(t, file)))
	call := func(triples int, caller, limit string, head ...string) string {
		for i := range triples {
			head = append(head, fmt.Sprint(caller, i), limit, "1")
		}
		return c.do(head...)
	}
	for _, row := range [][2]string{
		{call(64, "a", "api", "CL.RESERVE", strings.Repeat("t", 128), "31536000000"), "[0 *"},
		{call(64, "a", "api", "CL.SETTLE", strings.Repeat("t", 128), "31536000000", "1000000000000"), "[0 *"},
		{call(4, "a", "wide", "CL.RESERVE", "t", "1"), "[0 *"},
		{call(4, "b", "long", "CL.RESERVE", "t", "1"), "[0 *"},
		{c.run("FLUSHALL"), "OK"},
		{call(65, "a", "api", "CL.MCHECK"), "-ERR more than 64 limits"},
		{call(5, "a", "wide", "CL.MCHECK"), "-ERR more than 64 limits"},
		{call(1, "a", "api", "CL.RESERVE", strings.Repeat("t", 129), "1"), "-ERR a ticket has 1 to 128 bytes"},
		{call(4, strings.Repeat("}", 250), "long", "CL.RESERVE", "t", "1"), "-ERR the ticket would be larger than 16 KiB*"},
		{call(1, "a", "5/1m"+strings.Repeat(" ", 253), "CL.MCHECK"), "-ERR invalid rule: a rule has at most 256 bytes"},
		{c.run("DBSIZE"), "0"},
	} {
		if !fits(row[1], row[0]) {
			t.Errorf("got %.100s, want %s", row[0], row[1])
		}
	}
}

// TestPlacesUnderContention: connections on all loops never hold more places than there are, and a
// budget gets the sum of their costs.
func TestPlacesUnderContention(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, ticketPolicies, func(c *Config) { c.Shards = 4 }))
	var mu sync.Mutex
	var running, passed int
	var group sync.WaitGroup
	for _, user := range append(callersOnOwnShards(s), "{acme}alice", "{acme}bob") {
		c := dial(t, s)
		group.Go(func() {
			for i := range 200 {
				if !fits("[0 *", c.run(fmt.Sprintf("CL.RESERVE r%d 60000 %s unlimited/1m 1 acme streams 1 acme tokens 50", i, user))) {
					continue
				}
				mu.Lock()
				if running, passed = running+1, passed+1; running > 2 {
					t.Errorf("%d requests run", running)
				}
				mu.Unlock()
				c.run("PING")
				mu.Lock()
				running--
				mu.Unlock()
				c.run(fmt.Sprintf("CL.SETTLE r%d 60000 0 %s unlimited/1m 1 acme tokens 3", i, user))
			}
		})
	}
	group.Wait()
	expectReplies(t, dial(t, s), "CL.USAGE acme tokens => "+usedAndReserved(3*passed, 0)+"\nCL.USAGE acme streams => "+usedAndReserved(0, 0))
}

func TestTicketPermissions(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, policyFileWith(t, ticketPolicies)))
	expectReplies(t, c, `
		ACL SETUSER app on >secret ~acme ~{acme}* +cl.mcheck +cl.reserve +cl.settle +cl.usage => OK
		AUTH app secret => OK
		CL.RESERVE r 60000 {acme}alice api 1 acme tokens 5 => [0 *
		CL.SETTLE r 60000 0 {acme}alice api 1 initech tokens 5 => -NOPERM *
		CL.RESERVE s 60000 acme tokens 5 other 5/1m 1 => -NOPERM *
		CL.MCHECK acme tokens 5 initech tokens 1 => -NOPERM *
		CL.USAGE acme tokens => `+usedAndReserved(5, 5))
}

func TestTicketsAreCounted(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, ticketPolicies, withMetrics(t)))
	expectReplies(t, dial(t, s), `
		CL.RESERVE a 60000 acme streams 1 acme tokens 3000 => [0 *
		CL.RESERVE a 60000 acme streams 1 acme tokens 3000 => [0 *
		CL.RESERVE b 60000 acme streams 1 => [0 *
		CL.RESERVE c 60000 acme streams 1 => [1 *
		CL.MCHECK acme tokens 1 key 1/1m 1 => [0 *
		CL.SETTLE a 60000 0 acme tokens 4000 => [0 *
		CL.SETTLE a 60000 0 acme tokens 4000 => [0 *
		CL.SETTLE d 60000 0 acme tokens 0 => [0 *
		CL.RESERVE d 60000 acme tokens 1 => [0 *
		CL.TOP 5 DENIED WITHSCORES => ["cl:{acme}:streams:open:c/places" 1]
		CL.TOP 1 COST WITHSCORES => ["cl:{acme}:tokens:month:w/month" 4*]`)
	page := get200(t, s, "/metrics")
	for _, line := range []string{
		`tickets_total{event="opened"} 2`, `tickets_total{event="renewed"} 1`, `tickets_total{event="late"} 1`,
		`tickets_total{event="settled"} 1`, `tickets_total{event="charged"} 1`, `tickets_total{event="repeated"} 1`,
		`policy_decisions_total{limit="open",policy="streams",result="allowed"} 2`,
		`policy_decisions_total{limit="open",policy="streams",result="refused"} 1`,
		`policy_decisions_total{limit="month",policy="tokens",result="allowed"} 2`, "evicted_tickets_total 0",
	} {
		if !strings.Contains(page, "\ncellserver_"+line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

// TestTicketMovesWithItsCaller: while a slot moves key by key, a ticket is on the node that has its first
// caller's counters, whichever key MIGRATE names, so no request counts twice.
func TestTicketMovesWithItsCaller(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar", "{bar}alice")
		both := []string{"{bar}alice", "api", "1", "bar", "api", "1"}
		reserve, settle := append([]string{"CL.RESERVE", "both", "60000"}, both...), append([]string{"CL.SETTLE", "both", "60000", "0"}, both...)
		m.want(m.source, "-CROSSSLOT *", "CL.MCHECK", "bar", "api", "1", "foo", "api", "1")
		m.want(m.source, "[0 *", "CL.RESERVE", "open", "60000", "bar", "api", "3")
		m.want(m.source, "[0 *", "CL.SETTLE", "settled", "60000", "0", "bar", "api", "1")
		m.want(m.source, "[0 *", reserve...)
		m.wantKeys(4+2+4+1, 0)

		m.want(m.source, "OK", m.migrate("bar", ":api:window:w/1d")...)
		m.wantKeys(4+1, 4+2)
		m.want(m.source, m.ask, "CL.SETTLE", "open", "60000", "0", "bar", "api", "1")
		m.wantAsking("[0 *", "CL.SETTLE", "open", "60000", "0", "bar", "api", "1")
		m.wantAsking("[0 *", "CL.SETTLE", "settled", "60000", "0", "bar", "api", "1")
		m.want(m.source, "-TRYAGAIN *", settle...)
		m.wantAsking("-TRYAGAIN *", settle...)

		ticket := ""
		for _, key := range strings.Split(strings.Trim(m.source.run("KEYS *"), `["]`), `" "`) {
			if slot.IsTicket([]byte(key)) {
				ticket = key
			}
		}
		m.want(m.source, "OK", "MIGRATE", "127.0.0.1", fmt.Sprint(m.nodes[1].config().Port), ticket, "0", "60000")
		m.wantKeys(0, 4+2+4+1)
		m.want(m.source, m.ask, settle...)
		m.wantAsking("[0 *", reserve...)
		m.wantAsking("[0 *", settle...)
		m.wantAsking(proLeft(5), "CL.CHECK", "bar", "api", "1")
		m.wantAsking(proLeft(7), "CL.CHECK", "{bar}alice", "api", "1")

		// A caller that has nothing but a ticket stays with it.
		m.target.expect(fmt.Sprintf("CLUSTER SETSLOT %d NODE %s", m.slot, idsOf(m.nodes)[1]), "OK")
		m.want(m.target, "[0 *", "CL.SETTLE", "free", "60000", "0", "{bar}bob", "api", "0")
		eventually(t, "the slot moves back", func() bool {
			return m.source.run(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", m.slot, idsOf(m.nodes)[1])) == "OK"
		})
		m.target.expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", m.slot, idsOf(m.nodes)[0]), "OK")
		m.want(m.target, `[0 0 -1 [["api" "bucket" * 5 5 *`, "CL.RESERVE", "free", "60000", "{bar}bob", "api", "1")
	})
}

// TestSettlingWithoutMemory: under noeviction an open ticket can still be renewed and settled.
func TestSettlingWithoutMemory(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, ticketPolicies))
	c := dial(t, s)
	expectReplies(t, c, `
		CL.RESERVE a 60000 acme tokens 500 acme streams 1 => [0 *
		CL.RESERVE b 60000 acme tokens 500 => [0 *
		CONFIG SET maxmemory 1 => OK`)
	eventually(t, "memory is weighed", func() bool { return s.maxmemory.Shortage() != engine.NoShortage })
	expectReplies(t, c, `
		CL.RESERVE c 60000 acme tokens 500 => -ERR OOM *
		CL.RESERVE a 60000 acme tokens 500 acme streams 1 => [0 *
		CL.SETTLE c 60000 0 acme tokens 500 => -OOM *
		EVAL return{redis.call('cl.settle','c',9000,0,'acme','tokens',9)[1]} 0 => -OOM *
		CL.SETTLE b 60000 0 initech tokens 1 => -OOM *
		CL.SETTLE b 60000 0 acme tokens 9 initech api 0 => [0 *
		CL.SETTLE a 60000 0 acme tokens 20 => [0 *
		CL.SETTLE a 60000 0 acme tokens 20 => [0 *
		CL.USAGE acme tokens => `+usedAndReserved(29, 0)+`
		CL.USAGE acme streams => `+usedAndReserved(0, 0))
}

// TestTicketIsALimitsState: limits-only keeps a ticket, and any other value in its key is an error.
func TestTicketIsALimitsState(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, policyFileWith(t, ticketPolicies)))
	strict := dial(t, startServer(t, policyFileWith(t, ticketPolicies, func(c *Config) { c.LimitsOnly = true })))
	c.run("CL.RESERVE a 60000 acme tokens 500")
	key := strings.Trim(c.run("KEYS cl:{???}*"), `["]`)
	c.send("DUMP " + key + "\r\n")
	if got := strict.do("RESTORE", key, "60000", c.read().Text); got != "OK" {
		t.Fatal(got)
	}
	expectReplies(t, strict, `
		CL.CHARGE acme tokens 600 => [0 *
		CL.USAGE acme tokens => `+usedAndReserved(600, 500))
	expectReplies(t, c, `
		SET `+key+` text PX 60000 => OK
		CL.SETTLE a 60000 0 acme tokens 0 => -WRONGTYPE the key of this ticket holds something else
		CL.USAGE acme tokens => `+usedAndReserved(500, 0))
}
