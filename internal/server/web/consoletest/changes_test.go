package consoletest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/slot"
)

// addSupportUser gives a server the user support as it is shipped, with the password "secret" and any
// further rules.
func addSupportUser(t *testing.T, s *testServer, rules ...string) {
	t.Helper()
	users, err := os.ReadFile(root + "deploy/chart/users.acl")
	line := regexp.MustCompile(`user support on (.*)`).FindSubmatch(users)
	if line == nil {
		t.Fatal("users.acl has no user support: ", err)
	}
	dial(t, s).expect(fmt.Sprintf("ACL SETUSER support on >secret %s %s", line[1], strings.Join(rules, " ")), "OK")
}

// postAsSupport sends a request as the page does, and returns the answer's error.
func postAsSupport(t *testing.T, s *testServer, path string, request map[string]any, answer any) (failure string) {
	t.Helper()
	request["User"], request["Password"] = "support", "secret"
	body, _ := json.Marshal(request) // of strings, which cannot fail
	text := askWebAs(t, s, "localhost", "POST", path, string(body))
	var failed struct{ Error string }
	if json.Unmarshal([]byte(text), &failed) != nil || json.Unmarshal([]byte(text), answer) != nil {
		t.Errorf("%s: %s", body, text)
	}
	return failed.Error
}

// consoleCommands splits "ASSIGN PLAN pro; RESET" into commands as the page sends them.
func consoleCommands(lines string) (commands [][]string) {
	for line := range strings.SplitSeq(lines, ";") {
		if line = strings.TrimSpace(line); line != "" {
			commands = append(commands, strings.Fields("CL."+line))
		}
	}
	return commands
}

// seenByConsole returns the version of a customer's assignments, and the top-up among them.
func seenByConsole(t *testing.T, s *testServer, id string) (version string, topUp int) {
	var answer struct {
		Version     string
		Assignments []struct{ Kind, Value string }
	}
	if failure := postAsSupport(t, s, "/customer", map[string]any{"ID": id}, &answer); failure != "" {
		t.Error(failure)
	}
	for _, a := range answer.Assignments {
		if a.Kind == "extra" {
			fmt.Sscan(a.Value, &topUp)
		}
	}
	return answer.Version, topUp
}

// changeInConsole returns "done", "outdated" or the error.
func changeInConsole(t *testing.T, s *testServer, id, version, lines string) string {
	var answer struct{ Outdated bool }
	request := map[string]any{"ID": id, "Version": version, "Policy": "api", "Commands": consoleCommands(lines)}
	if failure := postAsSupport(t, s, "/change", request, &answer); failure != "" {
		return failure
	}
	return map[bool]string{false: "done", true: "outdated"}[answer.Outdated]
}

// raiseAtOnce has several consoles add to one top-up at the same time, and expects that no addition is lost.
func raiseAtOnce(t *testing.T, s *testServer, id string) {
	const consoles, raises = 4, 10
	_, before := seenByConsole(t, s, id)
	var running sync.WaitGroup
	for range consoles {
		running.Go(func() {
			for done := 0; done < raises && !t.Failed(); {
				version, topUp := seenByConsole(t, s, id)
				if got := changeInConsole(t, s, id, version, fmt.Sprint("ASSIGN EXTRA tokens month ", topUp+1)); got == "done" {
					done++
				} else if got != "outdated" {
					t.Error(got)
				}
			}
		})
	}
	running.Wait()
	if _, after := seenByConsole(t, s, id); after-before != consoles*raises {
		t.Errorf("%d of %d raises have arrived", after-before, consoles*raises)
	}
}

// TestConsoleChangesOnlyWhatItHasSeen: the check and the change are one step for the manual's user.
func TestConsoleChangesOnlyWhatItHasSeen(t *testing.T) {
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	addSupportUser(t, s)
	c := dial(t, s)
	raiseAtOnce(t, s, "a}b")

	expect := func(version, lines, want string) {
		t.Helper()
		if got := changeInConsole(t, s, "acme", version, lines); !fits(want, got) {
			t.Errorf("%s: %s, want %s", lines, got, want)
		}
	}
	for _, meanwhile := range []string{"PLAN pro", "PLAN max", "PLAN max EX 60", "PLAN max EX 120", "CYCLE 15", "BLOCK", "EXTRA exports day 5"} {
		version, _ := seenByConsole(t, s, "acme")
		c.expect("CL.ASSIGN acme "+meanwhile, "OK")
		usage := c.run("CL.USAGE acme")
		if expect(version, "UNASSIGN ALL; RESET", "outdated"); c.run("CL.USAGE acme") != usage {
			t.Errorf("%s was overwritten", meanwhile)
		}
	}
	version, _ := seenByConsole(t, s, "acme")
	c.run("CL.CHARGE acme tokens 5")
	s.hooks.SetTime(frozenTime(t).Add(time.Millisecond))
	expect(version, "ASSIGN PLAN gold", "ERR unknown plan 'gold'")
	expect(version, "ASSIGN LIMIT api minute 5/1M", "*a minute or a month*")
	for _, lines := range []string{"", "CHARGE tokens 1", "RESET; RESET; RESET"} {
		expect(version, lines, "the console may not use this command")
	}
	c.expect("ACL LOG", "[]")

	c.expect("ACL SETUSER support -cl.reset", "OK")
	expect(version, "UNASSIGN ALL; RESET", "NOPERM *cl.reset*")
	expect(version, "UNASSIGN BLOCK", "done") // so the first command of the pair has not run either
}

// TestConsoleRaisesBetweenWebhooks: a raise has no EXAT, which must not make the paid top-up before it count as spent.
func TestConsoleRaisesBetweenWebhooks(t *testing.T) {
	t.Parallel()
	s := startServer(t, policyFileWith(t, "tokens month 1000/month", withMetrics(t)))
	addSupportUser(t, s)
	c := dial(t, s)
	now := frozenTime(t).UTC()
	webhook := func(sum int, want string) {
		t.Helper()
		end := time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC)
		c.expect(fmt.Sprintf("CL.ASSIGN acme EXTRA tokens month %d EXAT %d", sum, end.Unix()), "OK")
		if got := c.run("CL.CHECK acme tokens 0"); !strings.Contains(got, `"`+want+`"`) {
			t.Errorf("after a sum of %d: %s, want %s", sum, got, want)
		}
	}
	webhook(5000, "6000/month")
	version, _ := seenByConsole(t, s, "acme")
	request := map[string]any{"ID": "acme", "Version": version, "Commands": consoleCommands("ASSIGN EXTRA tokens month 5100")}
	if failure := postAsSupport(t, s, "/change", request, new(any)); failure != "" {
		t.Fatal(failure)
	}
	webhook(5000, "6100/month")
	webhook(6100, "7100/month")
}

// TestConsoleChangesAtAnotherNode: the check holds there too, and is one step with the change if the user may
// use transactions.
func TestConsoleChangesAtAnotherNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, 0, withPlanPolicies(t))
	acme := slot.Of([]byte("acme"))
	at := acme * 2 / slot.Count
	owner, other := nodes[at], nodes[1-at]
	check := func(s *testServer) {
		t.Helper()
		version, _ := seenByConsole(t, s, "acme")
		for _, want := range []string{"done", "outdated"} {
			if got := changeInConsole(t, s, "acme", version, "ASSIGN PLAN pro; ASSIGN BLOCK"); got != want {
				t.Errorf("%s, want %s", got, want)
			}
		}
		if version, _ = seenByConsole(t, s, "acme"); changeInConsole(t, s, "acme", version, "UNASSIGN ALL") != "done" {
			t.Error("the customer stays")
		}
	}
	for _, s := range nodes {
		addSupportUser(t, s, "-watch -multi -exec")
	}
	check(owner)
	check(other)
	dial(t, owner).expect("ACL LOG", "[]")
	addSupportUser(t, other)
	check(other) // although the owner refuses them
	addSupportUser(t, owner)
	raiseAtOnce(t, other, "acme")

	ids := idsOf(nodes)
	dial(t, other).expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", acme, ids[at]), "OK")
	dial(t, owner).expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", acme, ids[1-at]), "OK")
	for _, s := range nodes {
		eventually(t, "the node knows of the move", func() bool {
			move, _ := s.hooks.View().Move(acme)
			return move.Migrating
		})
		check(s) // first while the customer is still at the owner, and then as a new one at the other
	}
}

// billingDays returns one whose month began an hour ago, and one whose month began several days ago. Neither is a limit's default.
func billingDays(t *testing.T) (today, later string) {
	began := frozenTime(t).UTC().Add(-time.Hour).Truncate(time.Minute).Add(time.Second)
	return began.Format("2T15:04:05"), fmt.Sprint(2 + (began.Day()+10)%27)
}

// usageInConsole returns the usage and the size of each of a customer's limits.
func usageInConsole(t *testing.T, s *testServer, id string) map[string][2]int {
	var answer struct {
		Policies []struct {
			Policy string
			Limits []struct {
				Name        string
				Used, Limit int
			}
		}
	}
	if failure := postAsSupport(t, s, "/customer", map[string]any{"ID": id}, &answer); failure != "" {
		t.Fatal(failure)
	}
	usage := map[string][2]int{}
	for _, p := range answer.Policies {
		for _, l := range p.Limits {
			usage[p.Policy+" "+l.Name] = [2]int{l.Used, l.Limit}
		}
	}
	return usage
}

// TestConsolePreviewsAChange: the preview names the limits that then refuse, and the top-ups that then are
// suspended or end at another time. The usage that it gives is the one that the server has after the change.
func TestConsolePreviewsAChange(t *testing.T) {
	t.Parallel()
	s := startServer(t, policyFileWith(t, `
		api          minute  10/1h
		api:pro      minute  10/1h burst 100
		tokens       quota   1000/month
		tokens:pro   quota   50000/month
		tokens:max   quota   unlimited/month
		tokens:year  quota   9000/year
		tokens:daily quota   100/day
		soft         quota   10/month shadow
		soft:strict  quota   10/month
		exports      day     5/day
		exports:off  day     0/day
		login        tries   1/1h log ban 1h`, withMetrics(t)))
	addSupportUser(t, s)
	c := dial(t, s)
	today, later := billingDays(t)
	days := strings.NewReplacer("TODAY", today, "LATER", later)
	for i, row := range []struct{ before, change, want string }{
		{"ASSIGN PLAN pro; CHARGE tokens 999", "UNASSIGN PLAN", ""},
		{"ASSIGN PLAN pro; CHARGE tokens 1000", "UNASSIGN PLAN", "tokens quota refuses"},
		{"ASSIGN PLAN max; CHARGE tokens 50000", "ASSIGN PLAN pro", "tokens quota refuses"},
		{"ASSIGN PLAN pro; CHARGE tokens 50000", "UNASSIGN PLAN", ""}, // it refuses already
		{"ASSIGN PLAN pro; CHARGE api 50", "UNASSIGN PLAN", "api minute refuses"},
		{"ASSIGN PLAN pro EX 60; CHARGE tokens 1000", "ASSIGN PLAN pro EXAT 1", "tokens quota refuses"},
		{"ASSIGN PLAN pro EX 60; ASSIGN PLAN max; CHARGE tokens 1000", "UNASSIGN PLAN LASTING", ""},
		{"ASSIGN PLAN pro; ASSIGN EXTRA tokens quota 1; CHARGE tokens 1000", "UNASSIGN PLAN", ""},
		{"ASSIGN PLAN max; ASSIGN EXTRA tokens quota 1; CHARGE tokens 1001", "UNASSIGN PLAN", "tokens quota refuses"},
		{"ASSIGN EXTRA tokens quota 500; CHARGE tokens 1200", "UNASSIGN EXTRA tokens quota", "tokens quota refuses"},
		{"ASSIGN LIMIT tokens quota 2000/month; CHARGE tokens 1200", "UNASSIGN LIMIT tokens quota", "tokens quota refuses"},
		{"CHARGE tokens 500", "ASSIGN LIMIT tokens quota 500/month EXAT 7000000000", "tokens quota refuses"},
		{"CHARGE tokens 1000; ASSIGN EXEMPT", "UNASSIGN EXEMPT", "tokens quota refuses"},
		{"CHECK login 2; ASSIGN EXEMPT", "UNASSIGN EXEMPT", "login refuses"},
		{"ASSIGN PLAN pro; CHARGE tokens 1000; ASSIGN EXEMPT", "UNASSIGN PLAN", ""},
		{"CHARGE soft 20", "ASSIGN PLAN strict", "soft quota refuses"},
		{"", "ASSIGN PLAN off", "exports day refuses"},
		{"ASSIGN PLAN pro; CHARGE tokens 1000", "UNASSIGN ALL; RESET", ""},
		// Usage moves with the limit's name. TODAY is a billing day that began an hour ago, and LATER any other.
		{"CHARGE tokens 100", "ASSIGN PLAN daily", ""},
		{"ASSIGN PLAN daily; CHARGE tokens 100; UNASSIGN PLAN", "ASSIGN PLAN daily", "tokens quota refuses"},
		{"CHARGE tokens 1000; ASSIGN PLAN daily", "UNASSIGN PLAN", "tokens quota refuses"},
		{"CHARGE api 5", "ASSIGN LIMIT api minute 20/1h EXAT 7000000000", ""},
		{"CHARGE api 5", "ASSIGN LIMIT api minute 2/1h EXAT 7000000000", "api minute refuses"},
		{"CHARGE tokens 400", "ASSIGN CYCLE LATER", ""},
		{"CHARGE tokens 400; ASSIGN CYCLE LATER", "UNASSIGN CYCLE", ""},
		{"ASSIGN PLAN pro EX 60; CHARGE tokens 400", "ASSIGN PLAN daily; ASSIGN PLAN daily EXAT 1", ""},
		{"ASSIGN CYCLE 15@Asia/Kolkata; ASSIGN EXTRA tokens quota 5; CHARGE tokens 1000", "ASSIGN CYCLE 15@Asia/Calcutta", ""},
		{"ASSIGN EXTRA tokens quota 5; CHARGE tokens 1003", "ASSIGN CYCLE LATER", "tokens quota moves"},
		{"ASSIGN PLAN year; ASSIGN EXTRA tokens quota 5", "ASSIGN PLAN daily", "tokens quota is suspended"},
		{"ASSIGN PLAN year; ASSIGN EXTRA tokens quota 5; CHARGE tokens 9002", "ASSIGN PLAN daily", "tokens quota is suspended"},
		{"ASSIGN PLAN pro EX 1; ASSIGN EXTRA tokens quota 5", "ASSIGN PLAN daily", "tokens quota is suspended"},
		// A bucket and a window do not share a count, so the window's waits.
		{"ASSIGN EXTRA tokens quota 5; CHARGE tokens 9", "ASSIGN LIMIT tokens quota 5/1m EXAT 7000000000", "tokens quota is suspended"},
		{"CHARGE tokens 1000; ASSIGN LIMIT tokens quota 5/1m", "UNASSIGN LIMIT tokens quota", "tokens quota refuses"},
		// A fresh month is granted once.
		{"ASSIGN CYCLE LATER; CHARGE tokens 1000", "ASSIGN CYCLE TODAY", "tokens quota starts anew"},
		{"ASSIGN CYCLE LATER; ASSIGN EXTRA tokens quota 5; CHARGE tokens 1003", "ASSIGN CYCLE TODAY", "tokens quota moves, tokens quota starts anew"},
		{"ASSIGN CYCLE LATER; CHARGE tokens 1000; ASSIGN CYCLE TODAY; CHARGE tokens 7", "ASSIGN CYCLE LATER", ""},
		{"ASSIGN CYCLE LATER; CHARGE tokens 1000; ASSIGN CYCLE TODAY; CHARGE tokens 7; ASSIGN CYCLE LATER", "ASSIGN CYCLE TODAY", ""},
	} {
		id := fmt.Sprint("c", i)
		row.before, row.change = days.Replace(row.before), days.Replace(row.change)
		run := func(lines string) {
			for _, words := range consoleCommands(lines) {
				if got := c.do(append([]string{words[0], id}, words[1:]...)...); strings.HasPrefix(got, "-") {
					t.Fatalf("%q: %s", words, got)
				}
			}
		}
		run(row.before)
		var answer struct {
			Refused []struct{ Name string }
			Usage   []struct {
				Name        string
				Used, Limit int
				IsFresh     bool `json:"is_fresh"`
			}
			TopUps []struct {
				Name        string
				IsSuspended bool  `json:"is_suspended"`
				NewEnd      int64 `json:"new_end"`
			} `json:"top_ups"`
		}
		if failure := postAsSupport(t, s, "/preview", map[string]any{"ID": id, "Commands": consoleCommands(row.change)}, &answer); failure != "" {
			t.Fatalf("%+v: %s", row, failure)
		}
		before := usageInConsole(t, s, id)
		run(row.change)
		after := usageInConsole(t, s, id)
		for _, usage := range answer.Usage {
			before[usage.Name] = [2]int{usage.Used, usage.Limit}
		}
		if !maps.Equal(before, after) && !strings.Contains(row.change, "RESET") {
			t.Errorf("%+v: the preview gives the usage and limits %v, but the server has %v", row, before, after)
		}
		var said []string
		for _, refusal := range answer.Refused {
			said = append(said, refusal.Name+" refuses")
			if got := c.do("CL.CHECK", id, strings.Fields(refusal.Name)[0], "1"); strings.HasPrefix(got, "[0 ") {
				t.Errorf("%+v: the call passes", row)
			}
		}
		for _, topUp := range answer.TopUps {
			said = append(said, topUp.Name+map[bool]string{true: " is suspended", false: " moves"}[topUp.IsSuspended])
			if usage := c.do("CL.USAGE", id); !strings.Contains(usage, fmt.Sprintf(`"ends_at" %d `, topUp.NewEnd/1000)) ||
				strings.Contains(usage, " suspended ") != topUp.IsSuspended {
				t.Errorf("%+v: %+v, but %s", row, topUp, usage)
			}
		}
		for _, usage := range answer.Usage {
			if usage.IsFresh {
				said = append(said, usage.Name+" starts anew")
			}
		}
		if got := strings.Join(said, ", "); got != row.want {
			t.Errorf("%+v: %s", row, got)
		}
	}
	c.expect("ACL LOG", "[]")
}

// TestConsoleFindsRecentRefusals: any node finds those of a customer, and of no other.
func TestConsoleFindsRecentRefusals(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, 0, withPlanPolicies(t))
	client := clusterClient(t, nodes[0])
	long, hashed := strings.Repeat("x", 200), strings.Repeat("x", 300)
	for _, words := range [][]any{
		{"acme", "tokens", 2000}, {"acme", "search", 3}, {"acme2", "api", 21}, {hashed, "api", 21}, {long, "api", 21},
	} {
		command := redis.NewCmd(t.Context(), append([]any{"CL.CHECK"}, words...)...)
		command.SetFirstKeyPos(1)
		if err := client.Process(t.Context(), command); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(s *testServer, id, want string) {
		t.Helper()
		var answer struct{ Verdict struct{ Lines [][]any } }
		if failure := postAsSupport(t, s, "/customer", map[string]any{"ID": id}, &answer); failure != "" || !fits(want, fmt.Sprint(answer.Verdict.Lines)) {
			t.Errorf("%.9s: %v %s, want %s", id, answer, failure, want)
		}
	}
	for _, s := range nodes {
		addSupportUser(t, s)
	}
	for _, s := range nodes {
		expect(s, "acme", "[[The limit “tokens month” refused about 1 call in the last few minutes. "+
			"It has 1,000 left, and refuses a call that costs more.] [A limit of 0*")
		expect(s, "acm", "[[Either it has made no calls*")
		expect(s, hashed, "[[The limit “api minute” refused about 1 call*")
		expect(s, long, "[[The limit “api minute” refused about 1 call*")
	}
	dial(t, nodes[0]).expect("CONFIG SET top-keys-privacy hash", "OK")
	expect(nodes[0], "acme", "*[Recent refusals are not shown, because top-keys-privacy masks*")
}
