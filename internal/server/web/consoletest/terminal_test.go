package consoletest

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestTerminalAgreesWithConsole: cellserver usage has the console's verdict, word for word, but for the
// form of dates and quotes, and the word for a caller.
func TestTerminalAgreesWithConsole(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const policies = "api month 100/month\napi:off month 0/month\nlogin tries 1/15m log ban 1h\njobs open 1 concurrent\n"
	s := startServer(t, policyFileWith(t, policies, withMetrics(t)))
	c, p := dial(t, s), openConsole(t, s)
	date := regexp.MustCompile(`(, on|until) \w{3} \d[^.(]*`)
	for id, commands := range map[string]string{
		"nobody":  "PING",
		"passing": "CL.CHECK @ api 1",
		"nearly":  "CL.CHECK @ api 90",
		"large":   "CL.CHECK @ api 95; CL.CHECK @ api 10",
		"spent":   "CL.ASSIGN @ EXTRA api month 5; CL.CHARGE @ api 105",
		"banned":  "CL.CHECK @ login 1; CL.CHECK @ login 1",
		"several": "CL.CHARGE @ api 100; CL.RESERVE t 60000 @ jobs 1",
		"off":     "CL.ASSIGN @ PLAN off",
		"blocked": "CL.ASSIGN @ BLOCK",
		"paused":  "CL.ASSIGN @ BLOCK EX 9000",
		"freed":   "CL.ASSIGN @ BLOCK; CL.CHECK @ api 1; CL.UNASSIGN @ BLOCK",
		"exempt":  "CL.CHARGE @ api 100; CL.ASSIGN @ EXEMPT",
	} {
		for command := range strings.SplitSeq(strings.ReplaceAll(commands, "@", id), "; ") {
			if reply := c.run(command); strings.HasPrefix(reply, "-") {
				t.Fatalf("%s: %s", command, reply)
			}
		}
		out, err := testenv.Command(testenv.Program(t, "cellserver"), "usage", id, "--json", "--url", "redis://"+address(s)).Output()
		var report struct {
			Caller struct {
				Verdict string
				Reasons []string
			}
		}
		if err := cmp.Or(err, json.Unmarshal(out, &report)); err != nil || report.Caller.Verdict == "" {
			t.Fatalf("%s: %v, %s", id, err, out)
		}
		want := date.ReplaceAllString(report.Caller.Verdict+strings.Join(report.Caller.Reasons, ""), "")
		p.find(id)
		eventually(t, id+": the console says "+want, func() bool {
			return date.ReplaceAllString(strings.NewReplacer("“", `"`, "”", `"`, "customer", "caller").Replace(p.text("verdict")), "") == want
		})
	}
}

// TestTerminalAgreesWithConsoleOnKeys: both judge a key by the limit that last refused it.
func TestTerminalAgreesWithConsoleOnKeys(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c, p := dial(t, s), openConsole(t, s)
	for _, row := range []struct{ key, commands, title, reason string }{
		{"spent", "CL.THROTTLE @ 0 1 3600; CL.THROTTLE @ 0 1 3600", "The next call is refused", "Calls pass again in "},
		{"large", "CL.THROTTLE @ 4 1 3600; CL.THROTTLE @ 4 1 3600 5", "The next call passes", ""},
		{"queued", "CL.THROTTLE @ 4 1 3600 5; CL.SCHEDULE @ 4 1 3600 5 5000000", "The next call books a turn", "That turn comes in "},
	} {
		for command := range strings.SplitSeq(strings.ReplaceAll(row.commands, "@", row.key), "; ") {
			c.run(command)
		}
		out, err := testenv.Command(testenv.Program(t, "cellserver"), "usage", row.key, "--url", "redis://"+address(s)).Output()
		if err != nil || !strings.Contains(string(out), row.title) || !strings.Contains(string(out), row.reason) {
			t.Errorf("%s: %v, %s", row.key, err, out)
		}
		p.find(row.key)
		p.shows("key-note", row.title, row.reason)
	}
}
