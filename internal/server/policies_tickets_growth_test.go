package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// repeatCalls sends commands, in which # stands for each of the numbers, and wants no error.
func repeatCalls(t *testing.T, c *client, from, to int, commands ...string) {
	t.Helper()
	for ; from < to; from += 200 {
		var calls strings.Builder
		n := min(200, to-from)
		for i := range n {
			calls.WriteString(strings.ReplaceAll(strings.Join(commands, "\r\n"), "#", fmt.Sprint(from+i)) + "\r\n")
		}
		c.send(calls.String())
		for range n * len(commands) {
			if reply := c.read(); reply.Err() != nil {
				t.Fatalf("%s, near %d: %s", commands, from, reply)
			}
		}
	}
}

const growthPolicies = ticketPolicies + "bulk month 100000000/month\nsearch minute 60/1m sliding\n"

func wantInLog(t *testing.T, s *Server, text string) {
	t.Helper()
	eventually(t, "the log says once: "+text, func() bool {
		logged, _ := os.ReadFile(s.config().LogFile)
		return strings.Count(string(logged), text) == 1
	})
}

func startEvicting(t *testing.T, shards int) (*Server, *client) {
	s := startFrozenServer(t, manualTime, policyFileWith(t, growthPolicies, withMetrics(t), func(c *Config) {
		c.Shards, c.MaxMemoryPolicy, c.LogFile = shards, "volatile-ttl", filepath.Join(t.TempDir(), "log")
	}))
	c := dial(t, s)
	repeatCalls(t, c, 0, 1000, "CL.CHECK customer# tokens 10000")
	expectReplies(t, c, fmt.Sprint("CL.RESERVE running 60000 bob tokens 2000 => [0 *\nCONFIG SET maxmemory ", s.maxmemory.UsedBytes()+1<<20, " => OK"))
	return s, c
}

func TestTicketsEvictNoBudget(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "open")
	for name, flood := range map[string]struct {
		shards, calls int
		commands      []string
	}{
		"open":                 {3, 15_000, []string{"CL.RESERVE r# 86400000 acme bulk 1"}},
		"beside a key in use":  {1, 15_000, []string{"CL.RESERVE r# 86400000 acme bulk 1", "CL.CHECK carol search 1"}},
		"settled for one year": {2, 35_000, []string{"CL.SETTLE r# 31536000000 0 acme bulk 1"}},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			s, c := startEvicting(t, flood.shards)
			repeatCalls(t, c, 0, flood.calls, flood.commands...)
			eventually(t, "the server is within maxmemory", func() bool {
				c.run("CL.CHECK acme bulk 0")
				return !s.maxmemory.IsOverLimit()
			})
			if info := c.run("INFO stats"); strings.Contains(info, `evicted_keys:0\r`) || !strings.Contains(info, `evicted_budgets:0\r`) {
				t.Errorf("after the flood: %s", info)
			}
			if left := strings.Count(c.run("KEYS cl:{customer*"), "cl:{"); left != 1000 {
				t.Errorf("%d budgets are left", left)
			}
			expectReplies(t, c, `
				CL.SETTLE running 60000 0 bob tokens 750 => [0 *
				CL.USAGE bob tokens => `+usedAndReserved(750, 0)+`
				CL.USAGE acme bulk => * "used" `+fmt.Sprint(flood.calls)+` *`)
			wantInLog(t, s, "tickets are being evicted")
		})
	}
}

func TestEvictedBudgetsAreReported(t *testing.T) {
	parallel(t)
	s, c := startEvicting(t, 1)
	repeatCalls(t, c, 0, 10_000, "CL.CHECK "+strings.Repeat("x", 150)+"# tokens 10000")
	wantInLog(t, s, "budgets are being evicted")
	page := get200(t, s, "/metrics")
	if !strings.Contains(page, "\ncellserver_open_tickets 1\n") || !strings.Contains(page, "\ncellserver_evicted_tickets_total 0\n") {
		t.Error("a ticket within the tickets' share was evicted, or is not counted")
	}
	for _, name := range []string{"\ncellserver_evicted_budgets_total ", "\ncellserver_tickets_bytes "} {
		if !strings.Contains(page, name) || strings.Contains(page, name+"0\n") {
			t.Errorf("%s is not above 0", name)
		}
	}
}

func TestOrganisationWithManyTickets(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, policyFileWith(t, growthPolicies, withLog("everysec", func(c *Config) { c.Shards = 2 })))
	c := dial(t, s)
	repeatCalls(t, c, 0, 4000, "CL.RESERVE r 86400000 {acme}u# tokens 7 acme bulk 10")
	if !s.hasManyTickets([]byte("acme")) || s.hasManyTickets([]byte("{acme}u1")) {
		t.Fatal("CL.USAGE takes steps for the wrong caller")
	}
	c.send("CL.CHARGE acme bulk 1\r\nCL.USAGE acme bulk\r\nCL.USAGE acme nothing\r\nCL.CHARGE acme bulk -1\r\n")
	for _, want := range []string{"[0 *", usedAndReserved(40_001, 40_000), "-ERR unknown policy*", "[0 *"} {
		if got := c.reply(); !fits(want, got) {
			t.Fatalf("in a pipeline: got %s, want %s", got, want)
		}
	}
	before := s.stats.Collect().Engine.Changes
	expectReplies(t, c, `
		EVAL return(redis.call('cl.usage','acme','bulk')) 0 => `+usedAndReserved(40_000, 40_000)+`
		CL.RESET acme => 1
		CL.RESERVE new 60000 acme bulk 500 => [0 *
		CL.CHARGE acme bulk 100 => [0 *
		CL.USAGE acme bulk => `+usedAndReserved(600, 500))
	if changes := s.stats.Collect().Engine.Changes - before; changes > 10 {
		t.Errorf("the reset has changed %d keys", changes)
	}
	frozenTimes.Store(t, manualTime.Add(time.Second))
	c = dial(t, restart(t, s))
	expectReplies(t, c, `
		CL.SETTLE r 60000 0 {acme}u1 tokens 2 acme bulk 0 => [0 *
		CL.USAGE {acme}u1 tokens => `+usedAndReserved(2, 0)+`
		CL.RESERVE r 86400000 {acme}u2 tokens 7 acme bulk 10 => [0 *
		CL.SETTLE r 60000 0 {acme}u2 tokens 7 acme bulk 15 => [0 *
		CL.SETTLE new 60000 0 acme bulk 20 => [0 *
		CL.USAGE acme bulk => `+usedAndReserved(125, 0))
	repeatCalls(t, c, 0, 3900, "CL.SETTLE r 60000 0 {acme}u# tokens 0 acme bulk 0")
	expectReplies(t, c, `
		CL.USAGE acme bulk => `+usedAndReserved(125, 0)+`
		CL.RESET acme => 1
		KEYS *acme* => []
		CL.CHARGE acme bulk 100 => [0 *
		CL.SETTLE r 60000 0 {acme}u3999 tokens 0 acme bulk 0 => [0 *
		CL.USAGE acme bulk => `+usedAndReserved(100, 0))
}

func TestResetWhileATicketIsOnTheOtherNode(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar", "{bar}alice")
		m.want(m.source, "[0 *", "CL.RESERVE", "r", "60000", "{bar}alice", "api", "1", "bar", "api", "2")
		m.want(m.source, "OK", m.migrate("{bar}alice", "")...)
		m.want(m.source, "3", "CL.RESET", "bar")
		m.want(m.source, proLeft(5), "CL.CHECK", "bar", "api", "5")
		m.want(m.source, "OK", m.migrate("bar", "")...)
		m.wantAsking("[0 *", "CL.SETTLE", "r", "60000", "0", "{bar}alice", "api", "0", "bar", "api", "0")
		m.wantAsking(`[0 * "window" * 100 94 * "log" * 100 94 *`, "CL.CHECK", "bar", "api", "1")
		m.wantAsking(proLeft(8), "CL.CHECK", "{bar}alice", "api", "1")
	})
}

func TestUsageInStepsFollowsAMove(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, nil, "bar")
		repeatCalls(t, m.source, 0, 3200, "CL.RESERVE r# 600000 bar api 0")
		m.want(m.source, usedAndReserved(1, 0), "CL.USAGE", "bar")
		m.want(m.source, "OK", m.migrate("bar", "")...)
		m.want(m.source, m.ask, "CL.USAGE", "bar")
		m.wantAsking(usedAndReserved(1, 0), "CL.USAGE", "bar")
	})
}

func TestLargeSlotIsLogged(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startCluster(t, 1, 0, func(c *Config) { c.LogFile = filepath.Join(t.TempDir(), "log") })[0]
		repeatCalls(t, dial(t, s), 0, largeSlotKeys, "CL.THROTTLE {bar}# 0 1 3600")
		number := slot.Of([]byte("bar"))
		if err := s.warnOfLargeSlots([]int{0, number, number + 1}); err != nil {
			t.Fatal(err)
		}
		wantInLog(t, s, fmt.Sprintf("Slot %d has %d keys", number, largeSlotKeys))
		wantInLog(t, s, "get no decision")
	})
}
