package consoletest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/drift"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// withPlanPolicies configures the metrics port and a file with rules of 0 and unlimited.
func withPlanPolicies(t *testing.T) func(*Config) {
	return policyFileWith(t, `api minute 100/1m burst 20
api:pro minute 1000/1m burst 200
tokens month 1000/month
tokens:pro month 50000/month
tokens:max month unlimited/month
exports day 0/day
exports:pro day 10/day
login tries 5/15m log ban 1h
search minute 2/1m sliding shadow
`, withMetrics(t))
}

// TestConsoleFollowsACustomer: from a top-up over a trial and a billing day to the erasure, with the usage
// that will apply before each change.
func TestConsoleFollowsACustomer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	c.run("CL.CHARGE acme tokens 1000")
	p := openConsole(t, s)
	p.find("acme")
	p.shows("verdict", "refused by the policy “tokens”", "A limit of 0 refuses all calls in “exports”.")
	p.shows("policies", "Switched off", "Allows no calls")
	changePlan := func(plan, want string) {
		t.Helper()
		p.press("summary", "Change plan")
		p.enter("new-plan", plan)
		if got := p.previewed(); !strings.Contains(got, want) || strings.Contains(got, "new count") {
			t.Errorf("before a change to %q: %q", plan, got)
		}
		p.confirm()
	}

	p.press("policies", "Raise: tokens month")
	for _, amount := range []string{"1.500", "1,5", "-5", "0", "5e3"} {
		p.enter("amount", amount)
		p.previewed()
		p.shows("dialog-error", "must be a whole number above 0")
	}
	p.enter("amount", "2,500")
	p.confirm()
	p.shows("policies", "1,000 of 3,500 used")
	p.shows("verdict", "The next call through a policy passes, unless")
	changePlan("pro", "After this change:tokens month: 1,000 of 52,500 used.50,000 per month. Resets on ")
	p.shows("policies", "1,000 of 52,500 used")
	p.press("policies", "Raise: tokens month")
	p.shows("dialog-body", "added to its top-up of 2,500")
	p.Call("Input.insertText", map[string]any{"text": "100"})
	p.confirm()
	p.shows("policies", "1,000 of 52,600 used")

	c.expect("CL.ASSIGN acme PLAN max EX 86400", "OK")
	c.expect("CL.ASSIGN acme LIMIT exports day 20/day", "OK")
	c.expect("CL.ASSIGN acme LIMIT exports day 30/week EX 86400", "OK")
	p.find("acme")
	p.shows("plan", "Plan max", "It hides the lasting plan pro")
	p.shows("policies", "unlimited per month", "1,000 used", "It hides the custom limit of 20 per day.")
	p.fitsWidths()
	p.press("assignments", "End: Plan max")
	p.shows("dialog-preview", "api minute")
	p.confirm()
	p.shows("plan", "Plan pro")
	p.Eval(`document.querySelector('[aria-label="Remove: exports day: 20 per day"]').focus()`)
	p.key("Enter")
	p.shows("dialog-preview", "exports day: 0 of 10 used.10 per day")
	// A slow refresh that begins during the change's own, as the periodic one can, must not cost the focus.
	p.Eval(`document.addEventListener("customerchange", () => setTimeout(() => {
		const real = fetch;
		fetch = (...request) => (fetch = real, new Promise((go) => setTimeout(go, 500)).then(() => real(...request)));
		document.getElementById("call-plan").dispatchEvent(new Event("change"));
	}), { once: true })`)
	p.confirm()
	p.await(`document.activeElement.id === "customer-name"`) // since the button has gone

	p.press("policies", "Raise: api minute")
	p.enter("rule", "1000/1M")
	p.confirmFails("a minute or a month")
	p.press("policies", "Raise: api minute")
	p.enter("rule", "2k per minute")
	p.confirm()
	p.shows("policies", "2,000 per minute", "It hides the limit of the plan pro.")
	changePlan("max", "Calls will be refused at onceexports day: it allows no calls")

	// Whoever confirms faster than the warning comes has to confirm again.
	p.press("summary", "Billing day")
	p.enter("day", "15")
	p.enter("zone", "Nowhere/Land")
	p.confirmFails("Invalid billing day")
	p.press("summary", "Billing day")
	p.previewed()
	p.Eval(`(document.getElementById("day").value = "15", document.getElementById("zone").value = "europe/berlin", document.getElementById("confirm").click())`)
	p.shows("dialog-error", "Nothing has changed yet.")
	p.shows("dialog-preview", "This moves the end of a top-up", "unlimited per month from day 15 (Europe/Berlin)")
	if got := c.run("CL.USAGE acme"); strings.Contains(got, "Berlin") {
		t.Errorf("before the second confirmation: %s", got)
	}
	p.Eval(`document.getElementById("confirm").click()`)
	p.shows("cycle", "Billing day 15 (Europe/Berlin)")
	p.await(`!document.querySelector("dialog")`)
	p.press("summary", "Billing day")
	if got := p.previewed(); got != "" {
		t.Errorf("with the same billing day: %s", got)
	}
	p.cancel()

	// The dialog keeps the time of a billing day.
	c.run("CL.ASSIGN acme CYCLE 15T18:30@Europe/Berlin")
	p.shows("cycle", "Billing day 15 at 18:30 (Europe/Berlin)")
	p.press("summary", "Billing day")
	p.await(`document.getElementById("day").value == "15" && document.getElementById("time").value == "18:30"`)
	p.cancel()

	p.press("customer-footer", "Erase customer")
	p.confirm()
	p.shows("verdict", "No policy has anything stored for this ID")
	c.expect("DBSIZE", "0")
}

// TestConsoleShowsTheUsageOfABillingDay: a change and its undoing keep the usage, and only a fresh month starts at 0.
func TestConsoleShowsTheUsageOfABillingDay(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	today, later := billingDays(t)
	c.expect("CL.ASSIGN acme CYCLE "+later+"T06:30", "OK")
	p := openConsoleAsSupport(t, s)
	for _, row := range []struct {
		cycle, want string
		isFresh     bool
	}{
		{later, "tokens month: 100 of 1,000 used.", false},
		{later + "T06:30", "tokens month: 200 of 1,000 used.", false},
		{today, "tokens month: 0 of 1,000 used, in place of 300.", true},
		{later, "tokens month: 100 of 1,000 used.", false},
		{today, "tokens month: 200 of 1,000 used.", false},
	} {
		c.run("CL.CHARGE acme tokens 100")
		p.find("acme")
		p.press("summary", "Billing day")
		day, clock, _ := strings.Cut(row.cycle, "T")
		p.enter("day", day)
		p.enter("time", clock)
		if got := p.previewed(); !strings.Contains(got, row.want) || strings.Contains(got, "new count") != row.isFresh {
			t.Errorf("before a change to %s the dialog says %q, want %+v", row.cycle, got, row)
		}
		p.fitsWidths()
		p.confirm()
		p.shows("cycle", "Billing day "+strings.Replace(row.cycle, "T", " at ", 1))
		p.shows("policies", strings.Fields(row.want)[2]+" of 1,000 used")
	}
}

// TestConsoleGivesAPlanAnEnd: a trial leaves the lasting plan in place, and an end for the lasting plan cancels it.
func TestConsoleGivesAPlanAnEnd(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	c.expect("CL.ASSIGN acme PLAN pro", "OK")
	p := openConsoleAsSupport(t, s)
	p.Call("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"})
	p.find("acme")
	choose := func(plan string, end int, typed string) {
		p.press("summary", "Change plan")
		p.enter("new-plan", plan)
		p.Eval(fmt.Sprintf(`document.querySelector('dialog [name="end"][value="%d"]').click()`, end))
		p.enter("end-time", typed)
	}
	const in14Days, atAnotherTime = 2, 3
	choose("", in14Days, "")
	p.confirmFails("Only a plan of the policy file can have an end.")
	for _, typed := range []string{"", "2020-01-01T00:00"} {
		choose("max", atAnotherTime, typed)
		p.confirmFails("Enter a date and a time in the future.")
	}

	choose("max", in14Days, "")
	p.shows("dialog-preview", "the plan max until ", "and then the plan pro.")
	p.confirm()
	p.shows("plan", "Plan max", "(14 days from now)", "It hides the lasting plan pro")

	end := time.Date(frozenTime(t).Year()+2, 3, 15, 18, 30, 0, 0, time.FixedZone("Tokyo", 9*3600))
	choose("pro", atAnotherTime, end.Format("2006-01-02T15:04"))
	p.shows("dialog-preview", "and then no plan. This replaces the temporary plan max.")
	p.lacks("Keep it")
	p.fitsWidths()
	p.confirm()
	want := fmt.Sprintf(`"value" "pro" "ends_at" %d `, end.Unix())
	if usage := c.run("CL.USAGE acme"); strings.Count(usage, `"kind" "plan"`) != 1 || !strings.Contains(usage, want) {
		t.Errorf("after a cancellation: %s, want only the plan with %s", usage, want)
	}
}

// TestConsoleSaysThatARaiseLowers: a lower rate, a longer period and a smaller burst all do.
func TestConsoleSaysThatARaiseLowers(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	p := openConsole(t, s)
	p.find("acme")
	p.press("policies", "Raise: api minute") // 100/1m burst 20
	for rule, want := range map[string]bool{
		"5/1m": true, "200/1h": true, "200/1m burst 10": true, "0/1m": true, "1000/day": true,
		"100/1m burst 20": false, "100/1m": false, "20/1s": false, "unlimited/day": false,
	} {
		p.enter("rule", rule)
		if got := p.previewed(); strings.Contains(got, "This lowers the limit") != want || p.text("dialog-error") != "" {
			t.Errorf("for %s the dialog says %q and %q, want a warning: %v", rule, got, p.text("dialog-error"), want)
		}
	}
	p.enter("rule", "5/1m")
	p.confirm()
	p.shows("done", "The limit of acme is 5/1m until ")
	p.lacks("raised", "End raise")
}

// TestConsoleCustomerAddress: an address leads to the same customer in another browser tab, after a
// sign-in, and by Back and Forward.
func TestConsoleCustomerAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	p := openBrowser(t, "status of 403")
	p.visit(s)
	isShown := func(name string) {
		t.Helper()
		p.await(`document.getElementById("customer-name")?.textContent === ` + jsString(name))
	}
	var address string
	for _, name := range []string{"a b+c&db=1#%41 (日本)*", `"id:\xff\n"`, `""`, "Acme Inc."} {
		p.find(name)
		isShown(name)
		address = p.Eval(`document.querySelector("#customer-footer a").href`)
		if strings.ContainsAny(address, " ()*\"") || strings.HasSuffix(address, ".") {
			t.Errorf("a ticket would mangle %s", address)
		}
		p.load(address)
		isShown(name)
		p.shows("find-title", "customer") // until the page knows of the policies, a search has a key's address
	}

	p.find("second")
	isShown("second")
	p.find("second")
	p.Eval(`document.querySelector('nav a[href="#traffic-title"]').click()`)
	p.press("summary", "Block")
	p.Eval("history.back()")
	isShown("Acme Inc.")
	p.await(`!document.querySelector("dialog")`)
	p.Eval("history.forward()")
	isShown("second")

	c.expect("SELECT 3", "OK")
	c.do("CL.CHARGE", "Acme Inc.", "tokens", "7")
	c.expect("CONFIG SET requirepass secret", "OK")
	p.load(address + "&db=3")
	p.shows("gate", "This server needs a password.")
	p.typeCredentials("", "secret")
	p.confirm()
	isShown("Acme Inc.")
	p.shows("policies", "7 of 1,000,000 used")
}

// TestConsoleRanksAllRefusals: blocks, bans and shadow limits are marked, and open the customer.
func TestConsoleRanksAllRefusals(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	for _, id := range []string{"spammer", strings.Repeat("x", 300)} {
		c.do("CL.ASSIGN", id, "BLOCK")
		expectStatus(t, c, 2, id, "api", "1")
	}
	for range 7 {
		c.run("CL.CHECK mallory login 1")
		c.run("CL.CHECK crawler search 1")
	}
	p := openConsole(t, s)
	p.shows("top", "spammer Blocked", "mallory login Banned", "crawler search minute Shadow: would be refused", "stored as a hash")
	if got := p.Eval(`[...new Set([...document.querySelectorAll("#top button")].map((b) => b.textContent))].sort()`); got != "crawler,mallory,spammer" {
		t.Errorf("the links are %s", got)
	}
	for id, verdict := range map[string]string{"spammer": "Blocked", "mallory": "Banned", "crawler": "passes"} {
		p.press("top", id)
		p.shows("verdict", verdict)
	}
}

func TestConsoleWarnsOfDifferentFiles(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const withPro, withoutPro = "api month 5/month\napi:pro month 9/month\n", "api month 5/month\n"
	master := startServer(t, policyFileWith(t, withPro, withMetrics(t)))
	replica := startServer(t, policyFileWith(t, withoutPro))
	follows(t, replica, address(master))
	expectDiffering(t, map[*testServer][]string{master: {address(replica)}, replica: {address(master)}})
	p := openConsole(t, master)
	p.shows("differences", "The nodes have different policy files", "differs from that of "+address(replica))
	replaceFile(t, replica.config.PolicyFile, withPro)
	replica.Reload()
	expectDiffering(t, map[*testServer][]string{master: nil, replica: nil})
	p.await(`document.getElementById("differences").textContent === ""`)
}

// expectDiffering lets time pass for the servers, until each lists the addresses that want has for it.
func expectDiffering(t *testing.T, want map[*testServer][]string) {
	t.Helper()
	clients := map[*testServer]*client{}
	for s := range want {
		clients[s] = dial(t, s)
	}
	eventually(t, "the servers know who differs", func() bool {
		all := true
		for s, others := range want {
			s.hooks.Clock.NotBefore(s.hooks.Clock.Now() + int64(drift.Grace/6))
			s.hooks.CompareDigests()
			all = all && strings.HasSuffix(clients[s].run("CL.POLICY LIST"), fmt.Sprintf(`"differs" %q]`, others))
		}
		return all
	})
}
