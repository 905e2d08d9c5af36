package server

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

func TestLimitsSpareTheKeysOfPolicies(t *testing.T) {
	parallel(t)
	with, without := dial(t, startServer(t, policyFileWith(t, ticketPolicies))), dial(t, startServer(t, nil))
	for key, isPolicys := range map[string]bool{
		"cl:{bob}": true, "cl:{bob}:tokens:month:w/month": true, "cl:{dave}:login:ban": true, "cl:{bob}:tokens::r/time": true,
		"cl:{2Rm}[7b747d75]": true, "cl:{2Rm}AAAAAAAAAAAAAAAA": true,
		"cl:bob": false, "cl:{": false, "cl:{bob}:uploads": false, "cl:{bob}:api:5/1h": false, "x:cl:{bob}": false,
	} {
		for _, call := range []string{
			"CL.THROTTLE KEY WINDOW 100 60", "CL.PTHROTTLE KEY LOG 5 900000 1", "CL.MTHROTTLE {bob}a 1 1 60 1 KEY 1 1 60 1",
			"CL.TAKE KEY 1 1 60 1", "CL.PTAKE KEY 1 1 60000 1", "CL.DEBIT KEY 1 1 60 -1", "CL.PDEBIT KEY 1 1 60000 1",
			"CL.SCHEDULE KEY 1 1 60 1 0", "CL.PSCHEDULE KEY 1 1 60000 1 0", "CL.ACQUIRE KEY 1 60000 a", "CL.RENEW KEY 1 a", "CL.RELEASE KEY a",
			"EVAL return(redis.call('cl.throttle',KEYS[1],1,1,60)) 1 KEY",
		} {
			words := strings.Fields(strings.Replace(call, " KEY", " "+key, 1))
			for c, isRefused := range map[*client]bool{with: isPolicys, without: false} {
				c.expect("FLUSHALL", "OK")
				c.send(respclient.Encode(words...) + respclient.Encode("MULTI") + respclient.Encode(words...) + respclient.Encode("EXEC"))
				got := c.reply() + c.reply() + c.reply() + c.reply()
				if refusals := strings.Count(got, "-ERR"); refusals != 2*count(isRefused) || refusals != strings.Count(got, string(errPolicyKey)) {
					t.Fatalf("%s: %s", words, got)
				}
				if isRefused {
					c.expect("DBSIZE", "0")
				}
			}
		}
	}
	expectReplies(t, with, `
		CL.CHECK bob tokens 9000 => [0 *
		CL.PROBE cl:{bob}:tokens:month:w/month WINDOW 10000 MONTH 0 => [0 10000 1000 *`)
}

func TestResetRepairsACaller(t *testing.T) {
	expectReplies(t, dial(t, startServer(t, policyFileWith(t, ticketPolicies))), `
		SET cl:{erin} text => OK
		SET cl:{erin}:tokens:month:w/month text => OK
		CL.CHECK erin tokens 1 => -WRONGTYPE * CL.RESET id removes it
		CL.RESET erin api => -WRONGTYPE *
		CL.RESET erin => 2
		CL.CHECK erin tokens 1 => [0 *`)
}

func TestResetAmongManyRules(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, ticketPolicies, withLog("everysec", func(c *Config) { c.Shards = 1 })))
	c := dial(t, s)
	repeatCalls(t, c, 1, 400, "CL.ASSIGN c# LIMIT api minute #/100h", "CL.CHECK c# api #", "CL.UNASSIGN c# ALL")
	repeatCalls(t, c, 200, 400, "CL.RESET c# api")
	c.expect("DBSIZE", fmt.Sprint(199+2*(199-60))) // beyond the burst of 60, a parked counter and its note
	c = dial(t, restart(t, s))
	repeatCalls(t, c, 1, 200, "CL.RESET c#")
	c.expect("DBSIZE", "0")
}

func TestManualsUserOfOneOrganisation(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/security.md")
	if err != nil {
		t.Fatal(err)
	}
	expectReplies(t, dial(t, startServer(t, policyFileWith(t, ticketPolicies))), `
		ACL SET`+strings.Replace(regexp.MustCompile(`user acme on .*`).FindString(string(page)), "<its password>", "ACME_PASSWORD", 1)+` => OK
		AUTH acme ACME_PASSWORD => OK
		CL.RESERVE r 60000 {acme}alice api 1 acme tokens 5 => [0 *
		CL.SETTLE r 60000 0 {acme}alice api 1 acme tokens 5 => [0 *
		CL.RESET {acme}alice => 1
		CL.CHECK bob api 1 => -NOPERM *
		CL.CHECK acme2 api 1 => -NOPERM *
		DEL bob:x => -NOPERM *`)
}

// TestNoBanIsNoKey: the word needs no permission, and has no hash slot.
func TestNoBanIsNoKey(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startCluster(t, 1, 0, policyFileWith(t, "login tries 1/15m log ban 1h", func(c *Config) { c.Shards = 4 }))[0]
		expectReplies(t, dial(t, s), `
			COMMAND GETKEYS CL.MCHECK {a}1 login 1 {a}2 login 1 NOBAN => ["{a}1" "{a}2"]
			COMMAND GETKEYS CL.RESERVE t 1000 {a}1 login 1 NOBAN => ["{a}1"]
			ACL SETUSER app on nopass ~{a}* +@all => OK
			AUTH app any => OK
			CL.MCHECK {a}1 login 1 b login 1 NOBAN => -NOPERM *
			CL.MCHECK {a}1 login 1 {a}2 login 1 NOBAN => [0 *
			CL.RESERVE t 1000 {a}1 login 1 NOBAN => [1 *
			CL.CHECK {a}1 login 1 NOBAN => [1 *
			CL.CHECK {a}1 login 1 => [1 *
			CL.CHECK {a}1 login 1 NOBAN => [2 *`)
	})
}
