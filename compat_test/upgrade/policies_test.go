package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The fixtures have recorded what these commands store, so only add to them for a later release.
var (
	oddIdentities = []string{
		"", "{tag}x", "a}b", "a:b c", "\x00\r\n\xff", "müller", strings.Repeat("x", 256), strings.Repeat("x", 257),
	}
	policyCommands = []string{
		"CL.CHECK used bucket 1 window 7 sliding 7 log 3 watched 100 calendar 7", "CL.CHECK used log 4",
		"CL.CHARGE overdrawn window 150",
		"CL.ASSIGN plan PLAN Pro", "CL.CHECK plan window 7",
		"CL.ASSIGN trial PLAN pro", "CL.ASSIGN trial PLAN team EXAT " + year2100,
		"CL.ASSIGN override LIMIT window n 500/29220D_WINDOW", "CL.CHECK override window 7",
		"CL.ASSIGN override LIMIT window n 900/29220d_window EXAT " + year2100,
		"CL.ASSIGN override LIMIT bucket n 4/36500d_burst_3", "CL.CHECK override bucket 1",
		"CL.ASSIGN override LIMIT calendar month 5000/month:15@Europe/Berlin",
		"CL.ASSIGN override LIMIT calendar day 60/month:1@UTC", "CL.CHECK override calendar 7",
		"CL.ASSIGN spelled LIMIT bucket n 120/60s", "CL.ASSIGN spelled LIMIT log n 5/hour_log",
		"CL.ASSIGN spelled LIMIT sliding n 5/90000ms_sliding", "CL.ASSIGN spelled LIMIT window n 1000/7d_window",
		"CL.ASSIGN blocked BLOCK", "CL.ASSIGN suspended BLOCK EXAT " + year2100,
		"CL.ASSIGN exempt EXEMPT", "CL.ASSIGN excused EXEMPT EXAT " + year2100,
		"CL.CHECK banned login 2", "CL.CHECK banned login 1",
	}
)

// year2100 is in Unix seconds.
const year2100 = "4102444800"

// policyFile has limits whose counts hold until 2050, but for those of the calendar.
const policyFile = `bucket       n      2/36500d
window       n      100/29220d window
window:pro   n      200/29220d window
window:team  n      300/29220d window
sliding      n      100/29220d sliding
log          n      100/29220d log
watched      n      100/29220d window  shadow
login        tries  2/29220d log       ban 29220d  fail closed  # a comment
calendar     day    100/day@Asia/Tokyo fail open
calendar     week   100/week
calendar     month  100/month
calendar     billed 100/month:31
calendar     year   100/year
`

// wordsOf splits a command at its spaces. An underscore stands for a space within a word.
func wordsOf(command string) []string {
	words := strings.Fields(command)
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], "_", " ")
	}
	return words
}

func (c *client) script(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		c.do(wordsOf(command)...)
	}
}

// fillPolicies stores every kind of assignment, a ban, and a counter of every algorithm.
func (c *client) fillPolicies() {
	c.script(policyCommands...)
	for i, id := range oddIdentities {
		c.do("CL.ASSIGN", id, "PLAN", "pro")
		c.do("CL.CHECK", id, "window", fmt.Sprint(i+1))
	}
}

// policyKeys describes the names of all keys, and the bytes and expiry of assignments. Those do not
// depend on the time of writing.
func (c *client) policyKeys() (lines []string) {
	for _, element := range c.do("KEYS", "*").Elements {
		key := element.Text
		line := fmt.Sprintf("%+q", key)
		if strings.ContainsAny(key[len(key)-1:], "}])") {
			line += fmt.Sprintf(" = %+q, expires %s", c.do("GET", key).Text, c.do("PEXPIRETIME", key).Text)
		}
		lines = append(lines, line)
	}
	return append(lines, "digest "+c.do("CL.POLICY", "LIST").Elements[1].Text)
}

// wantCheck makes a call, and compares its status and each limit's rule and remaining tokens.
func (c *client) wantCheck(id, call, want string) {
	c.t.Helper()
	reply := c.do(append([]string{"CL.CHECK", id}, strings.Fields(call)...)...)
	got := []string{"allowed", "over", "blocked"}[reply.Elements[0].Text[0]-'0']
	for _, limit := range reply.Elements[3].Elements {
		got += fmt.Sprintf(", %s of %s", limit.Elements[7].Text, limit.Elements[2].Text)
	}
	if got != want {
		c.t.Errorf("%q %s: got %s, want %s", id, call, got, want)
	}
}

// checkPolicies decides by what fillPolicies has stored, and then changes it.
func (c *client) checkPolicies() {
	c.t.Helper()
	for _, row := range [][3]string{
		{"used", "bucket 1", "allowed, 0 of 2/36500d"},
		{"used", "window 93", "allowed, 0 of 100/29220d window"},
		{"used", "sliding 94", "over, 93 of 100/29220d sliding"},
		{"used", "log 1", "allowed, 92 of 100/29220d log"},
		{"used", "watched 1", "allowed, 0 of 100/29220d window"},
		{"overdrawn", "window:pro 1", "allowed, 49 of 200/29220d window"},
		{"plan", "window:team 1", "allowed, 192 of 200/29220d window"},
		{"trial", "window 1", "allowed, 299 of 300/29220d window"},
		{"override", "window 1", "allowed, 892 of 900/29220d window"},
		{"override", "bucket 1", "allowed, 1 of 4/36500d burst 3"},
		{"blocked", "window 1", "blocked, 100 of 100/29220d window"},
		{"suspended", "window 1", "blocked, 100 of 100/29220d window"},
		{"exempt", "window 1000", "allowed"},
		{"excused", "window 1000", "allowed"},
		{"banned", "login 1", "blocked, 0 of 2/29220d log"},
		{"banned", "window 1", "allowed, 99 of 100/29220d window"},
	} {
		c.wantCheck(row[0], row[1], row[2])
	}
	for i, id := range oddIdentities {
		c.wantCheck(id, "window 0", fmt.Sprintf("allowed, %d of 200/29220d window", 199-i))
	}
	c.script("CL.ASSIGN trial PLAN team EXAT 1", "CL.ASSIGN override LIMIT window n 1/1s EXAT 1", "CL.RESET banned", "CL.UNASSIGN blocked BLOCK")
	c.wantCheck("trial", "window 1", "allowed, 198 of 200/29220d window")
	c.wantCheck("override", "window 1", "allowed, 491 of 500/29220d window")
	c.wantCheck("banned", "login 1", "allowed, 1 of 2/29220d log")
	c.wantCheck("blocked", "window 1", "allowed, 99 of 100/29220d window")
}

func TestStoredPolicies(t *testing.T) {
	t.Parallel()
	eachRelease(t, "policies", func(t *testing.T, release string) {
		for _, appendOnly := range []string{"no", "yes"} {
			dir, _ := fixture(t, release, "policies")
			c := start(t, dir, testenv.FreePort(t), "--policy-file", "policies.conf", "--strict-load", "yes", "--shards", "3", "--appendonly", appendOnly)
			for filter, want := range map[string]string{"BANNED": `["banned"]`, "PLAN team": `["trial"]`} {
				if got := c.scan(filter); got != want {
					t.Errorf("CL.SCAN %s: got %s, want %s", filter, got, want)
				}
			}
			c.checkPolicies()
		}
	})
}

func (c *client) scan(filter string) string {
	var ids []string
	for cursor := ""; cursor != "0"; {
		reply := c.do(strings.Fields("CL.SCAN " + max(cursor, "0") + " " + filter)...)
		for _, id := range reply.Elements[1].Elements {
			ids = append(ids, id.Text)
		}
		cursor = reply.Elements[0].Text
	}
	return fmt.Sprintf("%q", ids)
}

// TestPoliciesAreStoredAsBefore lets a cluster upgrade node by node: what uses nothing new has the same
// keys, bytes and digest on both.
func TestPoliciesAreStoredAsBefore(t *testing.T) {
	t.Parallel()
	eachRelease(t, "policies", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "policies")
		c := start(t, dir, testenv.FreePort(t), "--policy-file", "policies.conf")
		c.do("FLUSHALL")
		c.fillPolicies()
		// The one exception: month:1 keeps its day, so that a cycle does not move it. 0.4.0 reads that too.
		for i := range want {
			want[i] = strings.Replace(want[i], `\b60/month\x00`, `\n60/month:1\x00`, 1)
		}
		compare(t, c.policyKeys(), want)
	})
}
