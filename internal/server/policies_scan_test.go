package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// scanAllIdentities runs CL.SCAN to its end, and returns what it has listed, sorted. between runs after
// each call.
func scanAllIdentities(c *client, options string, between ...func()) (ids []string) {
	c.t.Helper()
	for cursor := "0"; ; {
		c.send(encode(append([]string{"CL.SCAN", cursor}, strings.Fields(options)...)...))
		reply := c.read()
		if len(reply.Elements) != 2 {
			c.t.Fatalf("CL.SCAN %s %s: %v", cursor, options, reply)
		}
		for _, id := range reply.Elements[1].Elements {
			ids = append(ids, id.Text)
		}
		if cursor = reply.Elements[0].Text; cursor == "0" {
			slices.Sort(ids)
			return ids
		}
		for _, each := range between {
			each()
		}
	}
}

func TestScanFilters(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, policyFileWith(t, `
		api      minute  10/1m
		api      month   100/month
		api:pro  month   1000/month
		api:max  month   unlimited/month
		api:max  hour    10/1h window
		login    tries   1/1h log ban 1h
		signup   tries   1/1h log ban 1h`, func(c *Config) { c.Shards = 3 }))
	c := dial(t, s)
	expectReplies(t, c, `
		CL.ASSIGN paying PLAN pro => OK
		CL.CHARGE paying api 799 => *
		CL.ASSIGN trying PLAN max EX 60 => OK
		CL.ASSIGN trying PLAN pro => OK
		CL.CHARGE trying api 5 => *
		CL.ASSIGN topped EXTRA api month 100 => OK
		CL.CHARGE topped api 160 => *
		CL.ASSIGN raised LIMIT api minute 20/1m EX 60 => OK
		CL.ASSIGN blocked BLOCK => OK
		CL.CHARGE exempt api 100 => *
		CL.ASSIGN exempt EXEMPT => OK
		CL.CHARGE moved api 100 => *
		CL.ASSIGN moved CYCLE 15 => OK
		CL.CHARGE over api 250 => *
		CL.CHARGE called api:max 9 => *
		CL.CHECK guesser login 2 signup 2 => [1 *
		SET cl:{foreign} text => OK
		SET cl:{} text => OK
		CL.THROTTLE rl:{other}:api:month:w/month WINDOW 1 MONTH => [0 *`)
	expect := func(lists map[string]string) {
		t.Helper()
		for filter, want := range lists {
			if got := strings.Join(scanAllIdentities(c, filter), " "); got != want {
				t.Errorf("%s: %s, want %s", filter, got, want)
			}
		}
	}
	expect(map[string]string{
		"": "blocked exempt moved paying raised topped trying", "count 1 plan PRO": "paying", "PLAN max": "trying", "PLAN gone": "",
		"BLOCKED": "blocked", "EXEMPT": "exempt", "BANNED": "guesser", "OVERRIDDEN COUNT 2": "raised topped",
		"USED 50": "called moved over paying topped trying", "USED 80": "called moved over topped", "USED 250": "over", "USED 9223372036854775807": "",
	})
	setTime(s, manualTime.Add(time.Hour))
	expect(map[string]string{"PLAN pro": "paying trying", "OVERRIDDEN": "topped", "BANNED": "", "USED 50": "moved over paying topped"})
	expectReplies(t, c, `
		CL.SCAN x => -ERR invalid cursor
		CL.SCAN 18446744073709551615 => ["0" []]
		CL.SCAN 0 PLAN => -ERR syntax error, want CL.SCAN *
		CL.SCAN 0 BLOCKED EXEMPT => -ERR syntax error, want CL.SCAN *
		CL.SCAN 0 MATCH a => -ERR syntax error, want CL.SCAN *
		CL.SCAN 0 COUNT => -ERR syntax error, want CL.SCAN *
		CL.SCAN 0 COUNT 0 => -ERR COUNT must be an integer above 0
		CL.SCAN 0 USED 80% => -ERR USED takes a whole percentage, such as 80
		CL.SCAN 0 USED -1 => -ERR USED takes *
		MULTI => OK
		CL.SCAN 0 BLOCKED => QUEUED
		EXEC => [["0" ["blocked"]]]
		SELECT 1 => OK
		CL.SCAN 0 => ["0" []]`)
}

func TestScanShowsWhatTheUserMayRead(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, withShippedPolicies(t)))
	ids := []string{"", "\x00\xff\r\n", "other", "shop:1", "shop:{2}", "shop:" + strings.Repeat("x", 300)}
	for _, id := range ids {
		c.do("CL.ASSIGN", id, "BLOCK")
	}
	got := scanAllIdentities(c, "BLOCKED")
	if len(got) != len(ids) || !fits("cl:{*}(*)", got[2]) || !slices.Equal(slices.Delete(got, 2, 3), ids[:5]) {
		t.Errorf("the default user gets %q", got)
	}
	expectReplies(t, c, `
		ACL SETUSER shop on nopass %R~shop:* %W~other +cl.scan +eval (~other +get) => OK
		AUTH shop x => OK`)
	if got := scanAllIdentities(c, ""); !slices.Equal(got, ids[3:5]) {
		t.Errorf("a restricted user gets %q", got)
	}
	if got := c.do("EVAL", "return #redis.call('cl.scan', 0)[2]", "0"); got != "2" {
		t.Errorf("their script gets %s", got)
	}
}

// An identity that is there throughout is listed, however the table grows, and no call does much more
// than its COUNT asks.
func TestScanWhileTheTableGrows(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, policyFileWith(t, "api month 9/month\napi:pro month 1/month", func(c *Config) { c.Shards, c.LogLevel = 2, "nothing" })))
	add := func(kind string, from, n int) (ids []string) {
		var requests strings.Builder
		for i := range n {
			ids = append(ids, fmt.Sprintf("%s%06d", kind, from+i))
			requests.WriteString(encode("CL.ASSIGN", ids[i], "PLAN", "pro") + encode("CL.CHECK", ids[i], "api", "1"))
		}
		c.send(requests.String())
		for range 2 * n {
			c.reply()
		}
		return ids
	}
	stay, added := add("a", 0, 3000), 0
	for options, leastCalls := range map[string]int{"PLAN pro": 2, "USED 100": 2, "COUNT 100": 25, "USED 100 COUNT 100": 25} {
		calls := 1
		got := scanAllIdentities(c, options, func() {
			calls++
			added += len(add("b", added, 40))
		})
		if len(got) < len(stay) || !slices.Equal(got[:len(stay)], stay) || calls < leastCalls {
			t.Errorf("%s: %d identities in %d calls", options, len(got), calls)
		}
	}
}
