package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

const slowPolicies = "mail day 100/1d\nmail month 1000/month\n"

// serverAfterEdit returns a client of a server on which 40 callers have spent 60 tokens each, before both limits got another rule.
func serverAfterEdit(t *testing.T) *client {
	s := startFrozenServer(t, manualTime.AddDate(0, 0, 5), policyFileWith(t, slowPolicies))
	c := dial(t, s)
	for caller := range 40 {
		expectReplies(t, c, fmt.Sprintf("CL.CHECK c%d mail 60 => [0 *", caller))
	}
	if err := os.WriteFile(s.config().PolicyFile, []byte("mail day 90/1d\nmail month 1000/month:15\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.expect("CL.POLICY LOAD", "OK")
	return c
}

// A batch looks up the counters of all its calls before the first of them has moved any.
func TestUsageMovesOnceWithinABatch(t *testing.T) {
	parallel(t)
	c := serverAfterEdit(t)
	var calls strings.Builder
	for caller := range 40 {
		calls.WriteString(strings.Repeat(fmt.Sprintf("CL.CHECK c%d mail 12\r\n", caller), 3))
	}
	c.send(calls.String())
	for i := range 3 * 40 {
		status, left := []int{0, 0, 1}[i%3], []int{18, 6, 6}[i%3]
		got := c.reply()
		if !strings.HasPrefix(got, fmt.Sprint("[", status)) || !strings.Contains(got, fmt.Sprintf(" 90 %d ", left)) ||
			!strings.Contains(got, fmt.Sprintf(" 1000 %d ", 910+left)) {
			t.Fatalf("call %d: %s, want the status %d and %d left of the day", i, got, status, left)
		}
	}
	c.expect("DBSIZE", "80")
}

func TestUsageMovesOnAFullServer(t *testing.T) {
	parallel(t)
	expectReplies(t, serverAfterEdit(t), `
		CONFIG SET maxmemory 1 => OK
		CL.CHECK new mail 1 => *OOM*
		CL.USAGE c1 mail => *"used" 60 *"used" 60 *
		CL.CHECK c1 mail 31 => [1 *
		CL.CHECK c1 mail 30 => [0 * 90 0 * 1000 910 *
		CL.CHECK c2 mail 30 => [0 * 90 0 * 1000 910 *
		CL.RESET c3 mail month 500 => OK
		CL.USAGE c3 mail => *"used" 60 *"used" 500 *
		DBSIZE => 80`)
}

// An edit can park a counter of every caller, for which a full server has no room.
func TestFullServerParksNoCounter(t *testing.T) {
	parallel(t)
	s := startTimedServer(t, rand.New(rand.NewPCG(1, 1)), manualTime, "mail day 100/1d\n")
	expectReplies(t, s.client, `
		CL.CHECK early mail 60 => [0 *
		CL.CHECK late mail 60 => [0 *`)
	s.load("mail day 10/1d\n")
	expectReplies(t, s.client, `
		CL.CHECK early mail 1 => [1 *
		EXISTS cl:{early} cl:{early}:mail:day:100/1d cl:{early}:mail:day:10/1d => 3
		CONFIG SET maxmemory 1 => OK
		CL.CHECK late mail 1 => [1 *
		KEYS cl:{late}* => ["cl:{late}:mail:day:10/1d"]`)
}

// Replicas and the AOF must not hear of a move that only a read has supposed.
func TestReadingUsageMovesNothing(t *testing.T) {
	parallel(t)
	expectReplies(t, serverAfterEdit(t), `
		CL.USAGE c1 mail => *"used" 60 *"used" 60 *
		EXISTS cl:{c1}:mail:day:100/1d cl:{c1}:mail:month:w/month => 2
		DBSIZE => 80`)
}
