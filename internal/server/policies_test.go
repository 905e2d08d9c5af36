package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// policyFileWith makes a server read its policies from a new file with that content.
func policyFileWith(t testing.TB, content string, configure ...func(*Config)) func(*Config) {
	path := filepath.Join(t.TempDir(), "policies.conf")
	replaceFile(t, path, content)
	return func(c *Config) {
		c.PolicyFile = path
		for _, each := range configure {
			each(c)
		}
	}
}

func replaceFile(t testing.TB, path, content string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// expectReplies runs lines of the form "command => reply", with a pattern as the reply.
func expectReplies(t *testing.T, c *client, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		call, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if got := c.run(call); !fits(want, got) {
			t.Errorf("%s\n got %s\nwant %s", call, got, want)
		}
	}
}

func TestPolicyCommands(t *testing.T) {
	parallel(t)
	c := dial(t, startFrozenServer(t, manualTime, withShippedPolicies(t)))
	for name, script := range map[string]string{
		"errors change nothing": `
			CL.CHECK a api => -ERR wrong number of arguments. Usage: cl.check <id> <policy> <quantity> *
			CL.CHECK a api 1 login => -ERR each policy needs a quantity*
			CL.CHECK a api -1 => -ERR quantity is out of range*
			CL.CHECK a api 1.5 => -ERR quantity is out of range*
			CL.CHECK a api 1 API:pro 1 => -ERR a policy may be named only once in a call
			CL.CHECK a api 1 shop 1 => -ERR unknown policy 'shop'
			CL.CHARGE a api x => -ERR value is not an integer or out of range
			CL.USAGE a api shop => -ERR unknown policy 'shop'
			CL.RESET a shop => -ERR unknown policy 'shop'
			CL.RESET a api login => -ERR syntax error
			CL.ASSIGN a PLAN => -ERR syntax error, want CL.ASSIGN *
			CL.ASSIGN a GOLD => -ERR syntax error, want CL.ASSIGN *
			CL.ASSIGN a LIMIT api minute => -ERR syntax error, want CL.ASSIGN *
			CL.ASSIGN a LIMIT api minute 5/1m burst 2 => -ERR syntax error, * with the rule as one argument
			CL.ASSIGN a LIMIT shop minute 5/1m => -ERR unknown policy 'shop'
			CL.ASSIGN a LIMIT api hour 5/1m => -ERR unknown limit 'hour'
			CL.ASSIGN a LIMIT api minute 5 => -ERR invalid rule: a rule begins with *
			CL.ASSIGN a BLOCK EX 0 => -ERR invalid expire time *
			CL.ASSIGN a BLOCK EX 9223372036854775807 => -ERR invalid expire time *
			CL.ASSIGN a BLOCK EXAT 1767355200000 => -ERR invalid expire time *
			CL.ASSIGN a BLOCK EX 1h => -ERR value is not an integer or out of range
			CL.ASSIGN a BLOCK EX 1 EXAT 2 => -ERR syntax error*
			CL.UNASSIGN a PLAN pro => -ERR syntax error, want CL.UNASSIGN *
			CL.UNASSIGN a LIMIT shop hour => 0
			CL.THROTTLE a WINDOW 5 MONTH:32 => -ERR the first day of a month must be from 1 to 31, as in MONTH:15
			CL.CHECK a api 0 tokens 0 login 0 search 0 => [0 0 -1 *]
			CL.USAGE a => ["plan" nil *"api"*"tokens"*"login"*"search"*]
			DBSIZE => 0`,
		"a billing day": `
			CL.THROTTLE k WINDOW 5 month:15 => [0 5 4 -1 1166400]
			CL.MTHROTTLE k WINDOW 5 MONTH:15 1 l WINDOW 5 MONTH:2@Europe/Berlin 1 => [0 0 -1 [[0 5 3 -1 1166400] [0 5 4 -1 39600]]]
			CL.ASSIGN a LIMIT tokens month 9/month:15 => OK
			CL.CHECK a tokens 1 => [0 0 -1 [["tokens" "month" "9/month:15" "local" 0 0 9 8 -1 1166400000 1 0]]]`,
		"huge usage survives a downgrade": `
			CL.ASSIGN a LIMIT tokens month 9000000000000/month => OK
			CL.CHARGE a tokens 5000000000000 => [0 *]
			CL.UNASSIGN a LIMIT Tokens Month => 1
			CL.CHECK a tokens 0 => [1 *]
			CL.USAGE a tokens => *"used" 5000000000000 "remaining" 0 *`,
		"a charge too large to record is not free": `
			CL.CHARGE a api 9223372036854775807 => [1 *]
			CL.CHECK a api 0 => [1 * [["api" "minute" * 0 1 20 0 *] ["api" "month" * 0 1 10000 0 *]]]
			CL.CHARGE a api -9223372036854775808 => [0 *]
			DBSIZE => 0`,
		"foreign values": `
			SET cl:{a} text => OK
			CL.CHECK a api 1 => -WRONGTYPE the key of this identity's assignments*
			CL.ASSIGN a BLOCK => -WRONGTYPE *
			SET cl:{b}:api:month:w/month text => OK
			CL.CHECK b api 1 => -WRONGTYPE *
			CL.CHARGE b api 1 => -WRONGTYPE *
			CL.USAGE b => -WRONGTYPE *
			DBSIZE => 2
			CL.RESET b => 1`,
		"the key of assignments lives as long as they do": `
			CL.ASSIGN a BLOCK EX 100 => OK
			CL.ASSIGN a EXEMPT EX 50 => OK
			TTL cl:{a} => 100
			CL.ASSIGN a PLAN pro => OK
			TTL cl:{a} => -1
			CL.UNASSIGN a PLAN => 1
			CL.ASSIGN a BLOCK EXAT 1 => OK
			TTL cl:{a} => 50
			CL.UNASSIGN a EXEMPT => 1
			DBSIZE => 0`,
		"databases are apart": `
			CL.ASSIGN a BLOCK => OK
			SELECT 1 => OK
			CL.CHECK a api 1 => [0 *]
			SELECT 0 => OK
			CL.CHECK a api 1 => [2 -1 -1 *]`,
		"keys and permissions": `
			COMMAND GETKEYS CL.CHECK a api 1 login 1 => ["a"]
			COMMAND GETKEYS CL.ASSIGN a LIMIT api minute 1/1m => ["a"]
			ACL SETUSER app on nopass ~shop:* +@all -@dangerous => OK
			ACL DRYRUN app CL.CHECK shop:1 api 1 => OK
			ACL DRYRUN app CL.USAGE shop:1 => OK
			ACL DRYRUN app CL.POLICY LIST => OK
			ACL DRYRUN app CL.CHECK a api 1 => *no permissions*
			ACL DRYRUN app CL.ASSIGN shop:1 EXEMPT => *no permissions*
			ACL DRYRUN app CL.UNASSIGN shop:1 BLOCK => *no permissions*
			ACL DRYRUN app CL.RESET shop:1 => *no permissions*
			ACL DRYRUN app CL.POLICY LOAD => *no permissions*`,
	} {
		c.run("FLUSHALL")
		t.Run(name, func(t *testing.T) { expectReplies(t, c, script) })
	}
}

func TestPoliciesAreOptional(t *testing.T) {
	parallel(t)
	expectReplies(t, dial(t, startServer(t, nil)), `
		CL.CHECK a api 1 => -ERR unknown policy 'api': the server has no policy-file
		CL.ASSIGN a BLOCK => -ERR the server has no policy-file
		CL.POLICY LOAD => -ERR the server has no policy-file
		CL.POLICY LIST => ["digest" nil "policies" [] "plans" [] "lines" [] "differs" []]
		CL.USAGE a => ["plan" nil "blocked" 0 "exempt" 0 "assignments" [] "policies" [] "cycle" nil]
		INFO policies => ""`)
}

func TestPolicyBounds(t *testing.T) {
	parallel(t)
	var file strings.Builder
	for i := range 80 {
		fmt.Fprintf(&file, "p%d l%d 5/1h\n", i/16, i%16)
	}
	c := dial(t, startServer(t, policyFileWith(t, file.String())))
	for i := range 64 {
		expectReplies(t, c, fmt.Sprintf("CL.ASSIGN a LIMIT p%d l%d 7/1h => OK", i/16, i%16))
	}
	expectReplies(t, c, `
		CL.ASSIGN a BLOCK => -ERR an identity can have at most 64 assignments
		CL.ASSIGN a LIMIT p3 l15 1/1h => OK
		CL.CHECK a p0 1 p1 1 p2 1 p3 1 => [0 63 -1 *]
		CL.CHECK a p0 1 p1 1 p2 1 p3 1 p4 1 => -ERR more than 64 limits
		CL.RESET a => 64`)
}

func TestPolicyFileReloads(t *testing.T) {
	parallel(t)
	s := startServer(t, policyFileWith(t, "api hour 5/1h window\napi:pro hour 9/1h window\nlogin tries 1/1h ban 1h\nnew hour 1/1h shadow", withMetrics(t)))
	c, path := dial(t, s), s.config().PolicyFile
	expectReplies(t, c, `
		CL.ASSIGN a PLAN pro => OK
		CL.CHECK a api 6 new 2 => [0 *]
		CL.CHECK a login 2 => [1 *]
		CL.CHECK a login 1 => [2 *]
		CL.ASSIGN b BLOCK => OK
		CL.CHECK b api 1 => [2 *]`)
	digest := s.policies.Status().Digest
	expectMetrics := func(lines ...string) {
		t.Helper()
		page := get200(t, s, "/metrics")
		for _, line := range lines {
			if !strings.Contains(page, "\ncellserver_policy_"+line+"\n") {
				t.Errorf("the metrics lack %s", line)
			}
		}
	}

	replaceFile(t, path, "api hour 5/1h window\napi:pro hour many")
	expectReplies(t, c, `
		CL.POLICY LOAD => -ERR *policies.conf:2: a rule begins with *
		INFO policies => *policy_digest:`+digest+`*policy_last_load_status:err*
		CL.CHECK a api 1 => [0 0 -1 [["api" "hour" "9/1h window" "local" 0 0 9 2 *]]]`)
	expectMetrics(`info{digest="`+digest+`"} 1`, "last_load_ok 0", "blocked_total 1",
		`decisions_total{limit="hour",policy="api",result="allowed"} 2`, `decisions_total{limit="hour",policy="new",result="shadow"} 1`,
		`decisions_total{limit="tries",policy="login",result="refused"} 1`, `decisions_total{limit="tries",policy="login",result="banned"} 1`)

	replaceFile(t, path, "api hour 8/1h window\napi:team hour 99/1h window")
	expectReplies(t, c, `
		CL.POLICY LOAD => OK
		CL.CHECK a api:team 1 => [0 0 -1 [["api" "hour" "8/1h window" "local" 0 0 8 0 *]]]
		CL.USAGE a => *"value" "pro" * "state" "unknown"*
		CL.CHECK c api:gold 1 => [0 0 -1 [["api" "hour" "8/1h window" *]]]`)
	expectMetrics("last_load_ok 1", "unknown_plans_total 2", `decisions_total{limit="hour",policy="api",result="allowed"} 4`)

	// Kubernetes replaces a ConfigMap by turning a link.
	testenv.NeedSymlinks(t)
	swap := func(version, content string) {
		replaceFile(t, path+version, content)
		if err := os.Symlink(path+version, path+".link"); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".link", path); err != nil {
			t.Fatal(err)
		}
	}
	swap(".2", "api hour 8/1h window\napi:team hour 99/1h window\nshop hour 1/1h")
	eventually(t, "the changed file is loaded", func() bool { return strings.HasPrefix(c.run("CL.CHECK a shop 0"), "[0") })

	swap(".3", "shop hour 1/1h")
	eventually(t, "the removal is a problem", func() bool { return strings.Contains(c.run("INFO health"), "would remove the policy api.") })
	expectMetrics("last_load_ok 0")
	expectReplies(t, c, `
		CL.CHECK c api 1 => [0 *
		CL.POLICY LOAD => OK
		CL.CHECK c api 1 => -ERR unknown policy*`)
	if kinds, _ := healthOf(s); strings.Contains(kinds, "policy_file") {
		t.Errorf("after CL.POLICY LOAD, the problems are %q", kinds)
	}
}

func TestFaultyPolicyFileStopsAStart(t *testing.T) {
	for want, configure := range map[string]func(*Config){
		"policies.conf:2: the period": policyFileWith(t, "\napi minute 5/1x"),
		"cannot read the policy file": func(c *Config) { c.PolicyFile = "missing.conf" },
		"not a regular file":          func(c *Config) { c.PolicyFile = c.Dir },
	} {
		config := config.Default()
		config.Dir, config.Port = t.TempDir(), 0
		configure(&config)
		if _, err := newOn(machineOf(t, "127.0.0.1"), config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// A file that is still being written is not read.
func TestPolicyWatchWaitsForRest(t *testing.T) {
	s := newServer(t, policyFileWith(t, "a l 1/1h"))
	defer s.listeners.CloseAll()
	ticks, stop := make(chan time.Time), make(chan struct{})
	watch := func(n int) int {
		go func() {
			for range n {
				ticks <- time.Time{}
			}
			stop <- struct{}{}
		}()
		s.policies.Watch(ticks, stop)
		return s.policies.Status().Policies
	}
	replaceFile(t, s.config().PolicyFile, "a l 1/1h\nb l 1/1h")
	if once, twice := watch(1), watch(2); once != 1 || twice != 2 {
		t.Errorf("%d policies after one look, and %d after two", once, twice)
	}
}
