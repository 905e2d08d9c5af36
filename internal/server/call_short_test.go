package server

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/policycmd"
)

// TestShortCalls sends calls in the form that takes the short path, and the same ones with 20 digits in a count, which do not.
// In every state of a connection the replies must be the same, even if everything arrives in one piece.
func TestShortCalls(t *testing.T) {
	parallel(t)
	const call = "CL.THROTTLE user 15 30 600"
	const several = "CL.MTHROTTLE {user}1 15 30 600 1 {user}2 15 30 600 1"
	script := []string{
		call, "cl.throttle user 15 30 600 2", "CL.THROTTLE user 15 0 600", "CL.THROTTLE user 15 30 600 0", call,
		several, "cl.mthrottle user 15 30 600 2 other 15 30 600 0 third 15 30 600 1", several, "CL.MTHROTTLE {user}1 15 30 600 17 {user}2 15 30 600 1",
		"CL.MTHROTTLE user 15 30 600 1 user 15 30 600 1", "CL.MTHROTTLE user 15 30 600 1 b 15 0 600 1",
		"MULTI", call, several, call, "EXEC", call, several,
		"CLIENT REPLY SKIP", call, call,
		"CLIENT REPLY OFF", call, "CLIENT REPLY ON", call,
		"SELECT 3", call, several, "SELECT 0", call,
		"SUBSCRIBE news", call, "UNSUBSCRIBE news", call,
		"HELLO 3", call, "HELLO 2", call,
		"CLIENT LIST", "DBSIZE", "GET nothing", call,
		"ACL SETUSER guest on nopass ~allowed* +@all -config", "AUTH guest x", call, "CL.THROTTLE allowed 15 30 600",
		"AUTH default x", call, "RESET", call,
		"CL.THROTTLE k WINDOW 30 DAYS", "CL.THROTTLE k WINDOW 30 DAY@Nowhere", "CL.MTHROTTLE {user}1 15 30 600 1 {user}2 WINDOW 30 DAYS 1",
		several, "ACL SETUSER guest -cl.throttle -cl.mthrottle", "AUTH guest x", "CL.THROTTLE allowed 15 30 600", several, "AUTH default x", call,
		"CONFIG SET requirepass secret", call, "ACL LOG RESET", call, "QUIT", call,
	}
	longScript := make([]string, len(script))
	for i, line := range script {
		longScript[i] = strings.NewReplacer(" 30 ", " 00000000000000000030 ", " 15 0 ", " 15 00000000000000000000 ").Replace(line)
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		for _, pieces := range []bool{false, true} {
			short := strings.Join(replies(t, startServer(t, configure), script, pieces), "\n")
			long := strings.Join(replies(t, startServer(t, configure), longScript, pieces), "\n")
			if short != long {
				t.Fatalf("in pieces: %t\nshort calls:\n%s\nlong calls:\n%s", pieces, short, long)
			}
		}
	})
}

// usualForms take the short path. Their neighbours differ in every field, so that one left from the
// call before would show.
var usualForms = []string{
	"CL.THROTTLE a 15 30 600",
	"CL.PTHROTTLE b 15 30 600000 2",
	"CL.THROTTLE b 15 30 600000 2",
	"CL.THROTTLE c SLIDING 30 600 3",
	"CL.THROTTLE d window 30 600",
	"CL.PTHROTTLE e LOG 30 60000 4",
	"CL.THROTTLE f 9999999999 30 3600 1000000",
	"CL.THROTTLE a +15 30 +600 -1",
	"CL.THROTTLE a -1 30 600",
	"CL.THROTTLE a -2 30 600",
	"CL.THROTTLE c 15 30 600",
	"CL.THROTTLE g WINDOW 30 month@Europe/Berlin 2",
	"CL.PTHROTTLE h WINDOW 30 WEEK",
	"CL.THROTTLE i SLIDING 30 DAY",
	"CL.MTHROTTLE {u}5 WINDOW 30 YEAR@Asia/Tokyo 1 {u}6 WINDOW 30 DAY 1",
	"CL.MTHROTTLE {u}1 WINDOW 30 600 1 {u}2 15 30 600 +2 {u}3 LOG 30 60 1",
	"CL.MTHROTTLE {u}2 15 30 600 1 {u}1 WINDOW 30 600 -1 {u}4 SLIDING 30 6000000000 31",
}

// CL.CHECK gets the same replies on the fast path as on the general one, which a transaction takes, also
// when other commands of the pipeline change the assignments between two calls.
func TestShortChecks(t *testing.T) {
	parallel(t)
	policies := filepath.Join(t.TempDir(), "policies")
	err := os.WriteFile(policies, []byte("api minute 3/1m\napi month 100/month\napi:pro minute 50/1m\nlogin tries 1/1h log ban 1h\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	const check = "CL.CHECK a api 1"
	script := []string{
		check, "cl.check a API:pro 2", "CL.CHECK a}b api 1", "CL.CHECK a api 0", "CL.CHECK a api -1", "CL.CHECK a nothing 1", check, check, check,
		"CL.ASSIGN a PLAN pro", check, "CL.THROTTLE other 1 1 60", check, "CL.ASSIGN a BLOCK", check, "CL.CHARGE a api 5", check,
		"DEL cl:{a}", check, "SET cl:{a} text", check, "DEL cl:{a}", "CL.ASSIGN a EXEMPT", check, "CL.UNASSIGN a ALL", check,
		"CL.CHECK b login 1", "CL.CHECK b login 1", "CL.CHECK b login 1", "CL.CHECK " + strings.Repeat("c", 300) + " api 1",
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		at := time.Now()
		start := func() *client {
			return dial(t, startFrozenServer(t, at, func(c *Config) {
				configure(c)
				c.PolicyFile = policies
			}))
		}
		short, general := start(), start()
		var pipeline string
		for _, line := range script {
			pipeline += encode(strings.Fields(line)...)
		}
		short.send(pipeline)
		for i, line := range script {
			general.run("MULTI")
			general.run(line)
			if got, want := "["+short.reply()+"]", general.run("EXEC"); got != want {
				t.Errorf("call %d, %s: %s, want %s", i, line, got, want)
			}
		}
	})

	s := newStage(t)
	s.server.policies, _ = policycmd.New(policies, s.server.shards.ForPolicies(), s.server.log, s.server.clock.Now)
	c, _ := s.join()
	if err := s.server.acl.SetUser("app", strings.Fields("on nopass ~a* +cl.check")); err != nil {
		t.Fatal(err)
	}
	c.user = s.server.acl.User("app")
	for call, want := range map[string]int{check: 1, "CL.CHECK b api 1": 0, "CL.CHECK a nothing 1": 0} {
		b := newBatch(1)
		if s.addShortCalls(b, c, append(b.input[:0], encode(strings.Fields(call)...)...)); len(b.calls) != want || b.checks.IsEmpty() != (want == 0) {
			t.Errorf("%s: %d calls take the fast path, want %d", call, len(b.calls), want)
		}
	}
}

// Each usual form is taken by the short path, and gets the reply that the general path gives.
func TestUsualFormsAreShort(t *testing.T) {
	parallel(t)
	s := newStage(t)
	c, _ := s.join()
	for _, form := range usualForms {
		b := newBatch(1)
		input := append(b.input[:0], encode(strings.Fields(form)...)...)
		if rest := s.addShortCalls(b, c, input); len(rest) > 0 || len(b.calls) != 1 {
			t.Errorf("%s takes the general path", form)
		}
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		at := time.Now()
		short, general := dial(t, startFrozenServer(t, at, configure)), dial(t, startFrozenServer(t, at, configure))
		for _, form := range slices.Concat(usualForms, usualForms) {
			calendar := "CL.THROTTLE calendar WINDOW 30 DAY"
			for _, call := range []string{calendar, form, form} {
				long := strings.ReplaceAll(call, " 30 ", " 00000000000000000030 ")
				if got, want := short.run(call), general.run(long); got != want {
					t.Errorf("%s: %s, want %s", call, got, want)
				}
			}
		}
	})
}

// A restricted user's calls take the short path, and no change of its rules comes too late for the next
// call of a pipeline.
func TestShortCallsOfRestrictedUsers(t *testing.T) {
	parallel(t)
	const rules = "on nopass ~{u}a* %R~{u}r* %W~{u}r* ~{u}g?[0-9] +cl.throttle +cl.mthrottle +acl (~{u}b* +cl.mthrottle +cl.pthrottle)"
	one := func(key string) string { return "CL.THROTTLE {u}" + key + " 99 1 600" }
	two := func(a, b string) string { return "CL.MTHROTTLE {u}" + a + " 99 1 600 1 {u}" + b + " 99 1 600 1" }
	s := newStage(t)
	c, _ := s.join()
	if err := s.server.acl.SetUser("app", strings.Fields(rules)); err != nil {
		t.Fatal(err)
	}
	c.user = s.server.acl.User("app")
	for _, call := range []string{one("a"), one("gx1"), two("a1", "a2"), two("b1", "b2")} {
		b := newBatch(1)
		if rest := s.addShortCalls(b, c, append(b.input[:0], encode(strings.Fields(call)...)...)); len(rest) > 0 || !s.areGatesOpen(c) || !s.takesShortCalls(c) {
			t.Errorf("%s takes the general path", call)
		}
	}

	const passes, denied = "[0 ", "-NOPERM"
	steps := [][2]string{
		{"ACL SETUSER app " + rules, "OK"}, {one("x"), passes}, {"AUTH app x", "OK"},
		{one("a"), passes}, {one("x"), denied}, {one("b"), denied}, {one("gx1"), passes}, {one("gxx"), denied},
		{one("r"), passes}, {"CL.THROTTLE {u}x 99 00000000000000000001 600", denied},
		{"CL.PTHROTTLE {u}a 99 1 600000", denied}, {"CL.PTHROTTLE {u}b 99 1 600000", passes},
		{two("a1", "a2"), passes}, {two("b1", "b2"), passes}, {two("a1", "b2"), denied}, {two("a1", "x"), denied},
		{"ACL SETUSER app resetkeys %R~{u}a* %W~{u}w* ~{u}x*", "OK"}, {one("a"), denied}, {one("w"), denied}, {one("x"), passes},
		{"ACL SETUSER app -cl.throttle +cl.throttle|{u}x1", "OK"}, {one("x"), denied}, {one("x1"), passes},
		{"RESET", "RESET"}, {one("x"), passes}, {"HELLO 2 AUTH app x", "["}, {one("x"), denied},
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		server := startServer(t, configure)
		client, other := dial(t, server), dial(t, server)
		pipeline := ""
		for _, step := range steps {
			pipeline += encode(strings.Fields(step[0])...)
		}
		client.send(pipeline)
		for _, step := range steps {
			if got := client.reply(); !strings.HasPrefix(got, step[1]) {
				t.Errorf("%s: %s, want %s", step[0], got, step[1])
			}
		}
		for _, change := range [][2]string{{"+cl.throttle", passes}, {"resetkeys", denied}} {
			other.expect("ACL SETUSER app "+change[0], "OK")
			if got := client.run(one("x")); !strings.HasPrefix(got, change[1]) {
				t.Errorf("after %s from another connection: %s", change[0], got)
			}
		}
	})
}

// A command that has taken the name of a usual one keeps its own meaning.
func TestShortCallsOfRenamedCommands(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, func(c *Config) {
		readLines(t, c, "rename-command CL.THROTTLE old\nrename-command CL.PTHROTTLE CL.THROTTLE\n")
	}))
	c.expect("CL.THROTTLE k 9 1 1500", "[0 10 9 -1 1500]")
	c.expect("old k 9 1 1 0", "[0 10 8 -1 2]")
	if got := c.run("CL.PTHROTTLE k 9 1 1500"); !strings.HasPrefix(got, "-ERR unknown command") {
		t.Errorf("under its former name: %s", got)
	}
}

// replies sends the commands, one by one or together, and returns all that the server says before it closes the connection.
// What tells of the connection itself is left out.
func replies(t *testing.T, s *Server, script []string, pieces bool) (lines []string) {
	c := dial(t, s)
	all := ""
	for _, line := range script {
		bytes := encode(strings.Fields(line)...)
		if pieces {
			c.send(bytes)
			time.Sleep(time.Millisecond)
		}
		all += bytes
	}
	if !pieces {
		c.send(all)
	}
	for {
		line, err := readReply(c.in)
		if err != nil {
			return lines
		}
		if !strings.Contains(line, "addr=") && !strings.Contains(line, "proto") {
			lines = append(lines, seconds.ReplaceAllStringFunc(line, wholeTokens))
		}
	}
}

// seconds finds the integers of replies that fall as time passes: multiples of 20 s, the time of a token, at first.
var seconds = regexp.MustCompile(`\d+ \d+\]`)

// wholeTokens puts them back to where they were, so that a slow machine sees the same replies twice.
func wholeTokens(found string) string {
	words := strings.Fields(strings.TrimSuffix(found, "]"))
	for i, word := range words {
		if n, _ := strconv.Atoi(word); n > 1 {
			words[i] = strconv.Itoa((n + 19) / 20 * 20)
		}
	}
	return strings.Join(words, " ") + "]"
}

// TestShortCallsAreSeen: a monitor sees them, a pause of writing holds them, and the last command of a client may be one.
func TestShortCallsAreSeen(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, configure)
		c, other := dial(t, s), dial(t, s)
		if got := other.run("MONITOR"); got != "OK" {
			t.Fatal(got)
		}
		c.send(strings.Repeat(encode("CL.THROTTLE", "user", "15", "30", "600"), 3))
		for range 3 {
			c.reply()
			if got := other.reply(); !strings.Contains(got, `"CL.THROTTLE" "user" "15" "30" "600"`) {
				t.Errorf("the monitor sees %s", got)
			}
		}
		other.run("RESET")
		if got := other.run("CLIENT LIST"); !strings.Contains(got, "cmd=cl.throttle") {
			t.Errorf("the client's last command is not told: %s", got)
		}
		const pause = 300 * time.Millisecond
		started := time.Now()
		if got := other.run("CLIENT PAUSE 300 WRITE"); got != "OK" {
			t.Fatal(got)
		}
		c.run("CL.THROTTLE user 15 30 600")
		if waited := time.Since(started); waited < pause {
			t.Errorf("a call was answered after %v of a pause of %v", waited, pause)
		}
	})
}
