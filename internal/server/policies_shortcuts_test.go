package server

import (
	"fmt"
	"strings"
	"testing"
)

const shortcutPolicies = `
api      hour  5/1h window
api:pro  hour  9/1h window
`

// A decision skips the string table for a key that cannot be there. However a string has come under a
// counter's name, the decision must find it, or the key would be in both tables.
func TestPolicyCounterFindsAStringInItsPlace(t *testing.T) {
	parallel(t)
	const counter = "cl:{a}:api:hour:w/1h"
	same := func(script string) func(*testing.T, *Server) *Server {
		return func(t *testing.T, s *Server) *Server {
			expectReplies(t, dial(t, s), script)
			return s
		}
	}
	replicaOf := func(t *testing.T, s *Server) *Server {
		replica := startServer(t, policyFileWith(t, shortcutPolicies))
		dial(t, replica).expect(fmt.Sprint("REPLICAOF 127.0.0.1 ", s.config().Port), "OK")
		sameDigest(t, s, replica)
		return replica
	}
	promote := func(t *testing.T, replica *Server) *Server {
		dial(t, replica).expect("REPLICAOF NO ONE", "OK")
		return replica
	}
	for name, after := range map[string]func(*testing.T, *Server) *Server{
		"SET":           same("PING => PONG"),
		"a restart":     restart,
		"a full resync": func(t *testing.T, s *Server) *Server { return promote(t, replicaOf(t, s)) },
		"a replica's stream": func(t *testing.T, s *Server) *Server {
			c := dial(t, s)
			c.expect("DEL "+counter, "1")
			replica := replicaOf(t, s)
			c.expect("SET "+counter+" text", "OK")
			sameDigest(t, s, replica)
			return promote(t, replica)
		},
		"FLUSHALL and RESTORE": func(t *testing.T, s *Server) *Server {
			c := dial(t, s)
			c.send(encode("DUMP", counter))
			dump := c.read().Text
			expectReplies(t, c, `
				FLUSHALL => OK
				CL.ASSIGN b PLAN pro => OK
				CL.CHECK a api 1 => [0 0 -1 [["api" "hour" "5/1h window" * 5 4 *`)
			if got := c.do("RESTORE", counter, "0", dump, "REPLACE"); got != "OK" {
				t.Fatal(got)
			}
			return s
		},
		"SWAPDB": same(`
			SWAPDB 0 1 => OK
			CL.ASSIGN b PLAN pro => OK
			CL.CHECK a api 1 => [0 *
			SWAPDB 0 1 => OK`),
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, policyFileWith(t, shortcutPolicies, withLog("everysec", func(*Config) {})))
			expectReplies(t, dial(t, s), `
				CL.ASSIGN b PLAN pro => OK
				SET `+counter+` text => OK`)
			expectReplies(t, dial(t, after(t, s)), `
				CL.CHECK a api 1 => -WRONGTYPE *
				CL.CHECK b api 1 => [0 0 -1 [["api" "hour" "9/1h window" * 9 8 *
				DEL `+counter+` => 1
				CL.CHECK a api 1 => [0 0 -1 [["api" "hour" "5/1h window" * 5 4 *`)
		})
	}
}

// A call in a batch skips the steps that its choice of limits has shown to be needless. Each of these
// calls needs one of them, although the one before it did not.
func TestPolicyCallsInABatchSkipNoStepThatTheyNeed(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, shortcutPolicies, func(c *Config) { c.Shards = 1 }))
	c := dial(t, s)
	expectPipeline := func(script string) {
		t.Helper()
		var pipeline string
		var wanted []string
		for line := range strings.Lines(strings.TrimSpace(script)) {
			call, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
			pipeline, wanted = pipeline+encode(strings.Fields(call)...), append(wanted, want)
		}
		c.send(pipeline)
		for i, want := range wanted {
			if got := c.reply(); !fits(want, got) {
				t.Errorf("call %d\n got %s\nwant %s", i, got, want)
			}
		}
	}
	expectPipeline(`
		CL.ASSIGN blocked BLOCK => OK
		CL.ASSIGN exempt EXEMPT => OK
		CL.ASSIGN other LIMIT api hour 7/1d => OK`)
	expectPipeline(`
		CL.CHECK a api 1 => [0 0 -1 [["api" "hour" * 5 4 *
		CL.CHECK blocked api 1 => [2 -1 -1 *
		CL.CHECK exempt api 1 => [0 -1 -1 []]
		CL.CHECK other api 1 => [0 0 -1 [["api" "hour" * 7 6 *
		CL.CHECK a api:gold 1 => [0 0 -1 [["api" "hour" * 5 3 *
		CL.CHECK a api 0 => [0 0 -1 [["api" "hour" * 5 3 *
		CL.ASSIGN a PLAN pro => OK
		CL.CHECK a api 1 => [0 0 -1 [["api" "hour" * 9 6 *
		CL.UNASSIGN other ALL => 1
		CL.RESET other => 1`)
	if unknown := s.policies.Status().Unknown; unknown != 1 {
		t.Errorf("%d calls have named an unknown plan, want 1", unknown)
	}

	// CL.RESET must learn the names of the counters that a new file makes.
	replaceFile(t, s.config().PolicyFile, "api day 5/1d window\nlogin tries 1/1h ban 1h")
	c.expect("CL.POLICY LOAD", "OK")
	expectPipeline(`CL.CHECK c api 1 => [0 0 -1 [["api" "day" * 5 4 *`)
	replaceFile(t, s.config().PolicyFile, "login tries 1/1h ban 1h")
	c.expect("CL.POLICY LOAD", "OK")
	expectPipeline(`
		CL.CHECK d login 1 => [0 *
		CL.CHECK d login 1 => [1 *
		CL.CHECK d login 1 => [2 *
		CL.RESET c => 1`)
}
