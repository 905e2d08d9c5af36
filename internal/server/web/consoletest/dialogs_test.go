package consoletest

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// openConsoleAsSupport signs in as the manual's user.
func openConsoleAsSupport(t *testing.T, s *testServer) consolePage {
	t.Helper()
	addSupportUser(t, s)
	p := openConsole(t, s)
	p.typeCredentials("support", "secret")
	p.confirm()
	return p
}

// confirmIsOutdated confirms the dialog, and expects it to say what has changed.
func (p consolePage) confirmIsOutdated(wants ...string) {
	p.t.Helper()
	p.previewed()
	p.Eval(`document.getElementById("confirm").click()`)
	p.shows("dialog-notice", append(wants, "Your change has not been made.")...)
}

// TestConsoleDialogsOverwriteNothing: each dialog tells of a change that was made while it was open, and asks again.
func TestConsoleDialogsOverwriteNothing(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	p := openConsoleAsSupport(t, s)

	p.find("acme")
	p.press("policies", "Raise: tokens month")
	p.enter("amount", "100,000")
	c.expect("CL.ASSIGN acme EXTRA tokens month 5000000", "OK")
	p.confirmIsOutdated("Now: tokens month: top-up of 5,000,000")
	p.shows("dialog-body", "added to its top-up of 5,000,000")
	p.shows("dialog-preview", "That makes 5,101,000")
	p.Eval(`document.getElementById("confirm").dispatchEvent(new MouseEvent("click", { detail: 2, bubbles: true, cancelable: true }))`)
	if p.Eval(`document.getElementById("cancel").disabled`) == "true" {
		t.Error("a double click confirms twice")
	}
	p.fitsWidths()
	p.confirm()
	p.shows("policies", "Top-up of 5,100,000")

	for _, row := range []struct{ before, part, button, meanwhile, notice, body string }{
		{"", "assignments", "Remove: tokens month: top-up of 5,100,000", "ASSIGN acme EXTRA tokens month 6000000",
			"No longer: tokens month: top-up of 5,100,000", "whole top-up of 6,000,000"},
		{"", "summary", "Change plan", "ASSIGN acme PLAN pro EX 86400", "Now: Plan pro, until", "The temporary plan pro"},
		{"", "assignments", "End: Plan pro", "ASSIGN acme PLAN max EX 86400", "Now: Plan max", "plan max ends now"},
		{"", "assignments", "End: Plan max", "UNASSIGN acme PLAN", "No longer: Plan max", "nothing left to do"},
		{"", "summary", "Billing day", "ASSIGN acme CYCLE 15", "Now: Billing day 15", ""},
		{"", "policies", "Raise: api minute", "ASSIGN acme LIMIT api minute 900/1m EX 86400", "Now: api minute: 900 per minute", "a temporary limit already"},
		{"", "summary", "Block", "ASSIGN acme BLOCK EX 86400", "Now: Blocked, until", ""},
		{"", "summary", "Unblock", "ASSIGN acme BLOCK", "Now: Blocked, with no end", ""},
		{"ASSIGN acme EXEMPT EX 86400", "assignments", "Remove: Exempt from all limits", "ASSIGN acme EXEMPT", "Now: Exempt", ""},
		{"CHARGE acme login 1", "summary", "Reset all usage", "UNASSIGN acme CYCLE", "No longer: Billing day 15", ""},
		{"", "customer-footer", "Erase customer", "ASSIGN acme PLAN pro", "Now: Plan pro, with no end", ""},
	} {
		if row.before != "" {
			c.run("CL." + row.before)
		}
		p.find("acme")
		p.press(row.part, row.button)
		c.run("CL." + row.meanwhile)
		usage := c.run("CL.USAGE acme")
		p.confirmIsOutdated(row.notice)
		p.shows("dialog-body", row.body)
		if p.cancel(); c.run("CL.USAGE acme") != usage {
			t.Errorf("%s has changed the customer", row.button)
		}
	}

	// The change comes between the page's check and its own change.
	p.find("late")
	p.press("policies", "Raise: tokens month")
	p.Eval(`(() => {
		const real = fetch
		fetch = async (path, options) => {
			if (path === "change") await new Promise((resolve) => ((fetch = real), (window.release = resolve)))
			return real(path, options)
		}
		document.getElementById("confirm").click()
	})()`)
	p.await("window.release")
	c.expect("CL.ASSIGN late EXTRA tokens month 7", "OK")
	p.Eval("release()")
	p.shows("dialog-notice", "top-up of 7")
	p.cancel()

	// An end matters only to a dialog that depends on it. The server's time stands still until the test moves it.
	for i, row := range []struct{ assignment, notice string }{{"BLOCK", ""}, {"EXTRA tokens month 500", "Ended: tokens month: top-up of 500"}} {
		c.expect("CL.ASSIGN timed "+row.assignment+" EX 1", "OK")
		p.find("timed")
		p.press("policies", "Raise: tokens month")
		end := frozenTime(t).Add(time.Duration(i+1) * time.Second)
		time.Sleep(time.Until(end))
		if s.hooks.SetTime(end); row.notice != "" {
			p.confirmIsOutdated(row.notice)
		}
		p.confirm()
		p.shows("policies", "0 of 2,000 used")
		c.run("CL.UNASSIGN timed ALL")
	}
}

// TestConsoleSaysWhatRefuses: before a change, and after calls that cost more than is left.
func TestConsoleSaysWhatRefuses(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, policyFileWith(t, `
		tokens        quota  1000000/year
		tokens:pro    quota  50000000/year
		tokens:daily  quota  100/day
		soft          month  1000/month shadow
		login         tries  2/1h log ban 1h`, withMetrics(t)))
	c := dial(t, s)
	p := openConsoleAsSupport(t, s)
	hasPlans := func(want string) {
		t.Helper()
		var plans []string
		for _, part := range strings.Split(c.run("CL.USAGE acme"), `"kind" "plan"`)[1:] {
			plans = append(plans, strings.Fields(part)[5]+map[bool]string{false: " for now"}[strings.Fields(part)[7] == "nil"])
		}
		if got := strings.Join(plans, ", "); got != want {
			t.Errorf("the plans are %s, want %s", got, want)
		}
	}

	c.run("CL.CHARGE acme tokens 990000")
	c.run("CL.CHARGE acme soft 1500")
	p.find("acme")
	p.shows("verdict", "passes if it is small", "“tokens quota” is nearly used up. It has 10,000 left")
	p.shows("policies", "1,500 of 1,000 used", "500 over")
	for range 3 {
		expectStatus(t, c, 1, "acme", "tokens", "20000")
	}
	p.find("acme")
	p.shows("verdict", "recent calls were refused", "“tokens quota” refused about 3 calls", "It has 10,000 left")
	if p.count("#verdict.warn") != "1" {
		t.Error("the verdict is green")
	}

	c.expect("CL.ASSIGN acme PLAN pro EX 86400", "OK")
	c.run("CL.CHARGE acme tokens 2000000")
	p.find("acme")
	p.press("summary", "Change plan")
	p.confirmFails("That would change nothing.")
	for _, row := range [][2]string{{"daily", `"pro" for now, "daily"`}, {"", `"pro" for now`}} {
		p.press("summary", "Change plan")
		p.enter("new-plan", row[0])
		p.confirm()
		hasPlans(row[1])
	}
	p.press("summary", "Change plan")
	p.Eval(`document.querySelector('dialog [name="fate"][value="1"]').click()`)
	p.shows("dialog-preview", "Calls will be refused at once", "tokens quota: 1,000,000 per year is already used up")
	p.enter("new-plan", "pro")
	p.confirm()
	hasPlans(`"pro"`)

	c.expect("CL.ASSIGN acme EXTRA tokens quota 5000", "OK")
	p.find("acme")
	p.press("summary", "Change plan")
	p.enter("new-plan", "daily")
	p.shows("dialog-preview", "This suspends a top-up", "the top-up of 5,000 does not apply while the limit is 100 per day")
	p.confirm()
	p.shows("assignment-warnings", "tokens quota: The top-up is suspended")
	p.shows("policies", "Top-up of 5,000 is suspended")
	p.press("policies", "Raise: tokens quota")
	p.shows("dialog-preview", "That makes 200,", "The suspended top-up may be lost")
	p.confirm()
	p.shows("policies", "0 of 200 used")

	for range 3 {
		c.run("CL.CHECK mallory login 1")
	}
	p.find("mallory")
	p.press("policies", "Lift ban: login")
	p.shows("dialog-body", "Calls will still be refused")
	p.confirm()
	p.shows("verdict", "The limit of 2 in any hour is used up")
	p.fitsWidths()
}
