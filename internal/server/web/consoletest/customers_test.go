package consoletest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// withConsolePolicies configures the metrics port and the shipped policy file.
func withConsolePolicies(t *testing.T) func(*Config) {
	path, err := filepath.Abs(root + "deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) {
		withMetrics(t)(c)
		c.PolicyFile = path
	}
}

// expectStatus checks the status of a call of CL.CHECK.
func expectStatus(t *testing.T, c *client, want int, words ...string) {
	t.Helper()
	if got := c.do(append([]string{"CL.CHECK"}, words...)...); !strings.HasPrefix(got, fmt.Sprintf("[%d ", want)) {
		t.Fatalf("CL.CHECK %q: %s, want status %d", words, got, want)
	}
}

// TestConsoleSupport: a user who has only the commands of policies answers a customer's questions,
// and types no number.
func TestConsoleSupport(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	c.expect("ACL SETUSER support on >right ~* +cl.usage +cl.reset +cl.assign +cl.unassign +cl.policy|list", "OK")
	c.expect("ACL SETUSER reader on >right ~acme +cl.usage", "OK")
	c.expect("CONFIG SET requirepass other", "OK")
	c.run("CL.CHARGE acme tokens 1200000")
	for range 6 {
		c.run("CL.CHECK mallory login 1")
	}
	p := openSignIn(t, s)
	// In the browser's zone it is about noon, so today does not end during the test.
	east := 12 - frozenTime(t).UTC().Hour()
	p.Call("Emulation.setTimezoneOverride", map[string]any{"timezoneId": fmt.Sprintf("Etc/GMT%+d", -east)})
	year, month, day := frozenTime(t).In(time.FixedZone("", east*3600)).Date()
	midnight := time.Date(year, month, day+1, 0, 0, 0, 0, time.FixedZone("", east*3600))

	p.typeCredentials("support", "wrong")
	p.confirmFails("The user name or the password is wrong.")
	p.typeCredentials("support", "right")
	p.confirm()
	p.shows("top-note", "needs the permission +cl.top")

	p.await(`document.activeElement.id === "id"`)
	p.Call("Input.insertText", map[string]any{"text": "acme"})
	p.key("Enter")
	p.shows("verdict", "refused by the policy “tokens”", "The limit of 1,000,000 per month is used up. Calls pass again in ")
	p.shows("plan", "No plan assigned")
	p.shows("policies", "1,200,000 of 1,000,000 used", "100 per minute (20 at once)", "never refuses")
	p.fitsWidths()
	p.shows("call-plan", "pro")
	p.enter("call-plan", "pro")
	p.shows("plan", "Plan pro, assuming that the calls name it")
	p.shows("policies", "1,200,000 of 50,000,000 used", "0 of 200 used")
	p.enter("call-plan", "")
	p.shows("verdict", "refused")

	// A raise is a top-up. It keeps the usage, and is not doubled by a second press.
	c.expect("CL.ASSIGN acme LIMIT tokens month 1100000/month", "OK")
	p.find("acme")
	p.shows("policies", "Custom limit")
	p.press("policies", "Raise: tokens month")
	p.shows("dialog-preview", "That makes 2,200,000, of which 1,000,000 are left.")
	p.await(`(document.getElementById("confirm")?.click(), !document.querySelector("dialog"))`)
	p.shows("policies", "1,200,000 of 2,200,000 used", "Top-up of 1,100,000")
	p.shows("verdict", "The next call through a policy passes")
	p.press("assignments", "Remove: tokens month: top-up of 1,100,000")
	p.confirm()
	p.shows("policies", "1,200,000 of 1,100,000 used")

	// A bucket takes an override, which ends at midnight.
	p.press("policies", "Raise: api minute")
	p.shows("dialog-preview", "That is 200 per minute (40 at once).", "api minute: 0 of 40 used")
	p.confirm()
	p.shows("policies", "0 of 40 used", "until "+midnight.Format("Mon 2 Jan"))
	if got := c.run("CL.USAGE acme api"); !strings.Contains(got, fmt.Sprintf(`"200/1m burst 40" "ends_at" %d`, midnight.Unix())) {
		t.Errorf("the raise does not end at %d: %s", midnight.Unix(), got)
	}
	if p.count(`[aria-label="Raise: api minute"]`) != "0" {
		t.Error("a raise can be raised")
	}
	p.press("policies", "End early: api minute")
	p.shows("dialog-preview", "api minute: 0 of 20 used.100 per minute (20 at once)")
	p.confirm()
	p.press("assignments", "Remove: tokens month: 1,100,000 per month")
	p.confirm()
	p.shows("policies", "1,200,000 of 1,000,000 used")

	c.expect("CL.ASSIGN acme PLAN pro EX 86400", "OK")
	p.find("acme")
	p.shows("plan", "Plan pro, assigned to this customer until ")
	for _, plan := range []string{"pro", ""} {
		p.press("summary", "Change plan")
		p.enter("new-plan", plan)
		p.Eval(`document.querySelector('dialog [name="fate"][value="1"]')?.click()`) // end the trial
		p.confirm()
		if got := p.text("plan"); strings.Contains(got, "until") || strings.Contains(got, "pro") != (plan == "pro") {
			t.Errorf("after a change to %q: %s", plan, got)
		}
	}

	// With a keyboard, Enter twice resets nothing, and the focus comes back.
	p.Eval(`document.querySelector('[aria-label="Reset usage: tokens"]').focus()`)
	p.key("Enter")
	p.shows("dialog-title", "Reset the usage of acme?")
	p.key("Enter")
	p.await(`!document.querySelector("dialog")`)
	expectStatus(t, c, 1, "acme", "tokens", "1")
	p.key("Enter")
	p.key("Tab")
	p.key("Enter")
	p.shows("done", "The usage of acme is reset.")
	expectStatus(t, c, 0, "acme", "tokens", "1")

	for _, row := range [][2]string{{"In 1 hour", "minutes from now"}, {"When someone", "until someone unblocks"}} {
		p.press("summary", "Block")
		p.confirm(row[0])
		p.shows("verdict", "Blocked", row[1])
		expectStatus(t, c, 2, "acme", "api", "1")
		p.press("summary", "Unblock")
		p.confirm()
		expectStatus(t, c, 0, "acme", "api", "1")
	}

	p.find("mallory")
	p.shows("verdict", "Banned for going over a limit. The ban ends in 60 minutes")
	p.press("policies", "Reset usage: login")
	p.confirm()
	expectStatus(t, c, 0, "mallory", "login", "1")
	p.find("nobody")
	p.shows("verdict", "No policy has anything stored for this ID")
	p.shows("find-note", "Keys were not searched.", "It needs the permission +cl.inspect.")

	p.Eval(`document.getElementById("account").click()`)
	p.shows("state", "Not signed in")
	if got := p.text("customer"); strings.Contains(got, "nobody") {
		t.Errorf("after signing out: %s", got)
	}
	p.typeCredentials("reader", "right")
	p.confirm()
	p.shows("find-note", "The user reader has no access to this name.")
	p.find("acme")
	p.press("summary", "Block")
	p.confirmFails("It needs the permission +cl.assign.")
	p.await(`(document.querySelector("#summary button").click(), document.getElementById("cancel").click(),
		document.getElementById("dialog-body").textContent.includes("+cl.policy|list"))`)
}

// TestConsoleCustomerNames: an ID of any bytes is shown as text, and a button acts on that ID alone.
func TestConsoleCustomerNames(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	ids := map[string]string{"a}b{": "a}b{", `</bdi><img src=x>`: `</bdi><img src=x>`, "Alice": "Alice"}
	for id, name := range awkwardKeys {
		ids[id] = name
	}
	c := dial(t, s)
	for id := range ids {
		expectStatus(t, c, 0, id, "tokens", "1000000")
		expectStatus(t, c, 1, id, "tokens", "1")
	}
	p := openConsole(t, s)
	p.shows("top", "A long ID, stored as a hash")
	left := len(ids)
	for id, name := range ids {
		if len(id) < 50 {
			p.press("top", name)
		} else {
			p.find(name)
		}
		p.shows("verdict", "refused")
		p.press("summary", "Reset all usage")
		if shown, title := p.text("customer-name"), p.text("dialog-title"); shown != name || title != "Reset the usage of "+name+"?" {
			t.Errorf("%q is shown as %q and in %q", id, shown, title)
		}
		if left--; len(id) >= 50 {
			p.fitsWidths()
		}
		p.confirm()
		if got := c.run("DBSIZE"); got != fmt.Sprint(left) || p.count("img") != "1" { // the logo
			t.Fatalf("after the reset of %q: %s keys and %s images", id, got, p.count("img"))
		}
		expectStatus(t, c, 0, id, "tokens", "0")
	}

	// A pasted space is not trimmed, but pointed out.
	p.find("alice ")
	p.shows("customer-name", `"alice "`)
	p.press("verdict", "Find alice")
	p.await(`document.getElementById("customer-name")?.textContent === "alice"`)
	p.enter("id", "bob")
	if p.count("#summary button") != "0" {
		t.Error("alice's buttons stand beside bob's ID")
	}

	// The answer for one ID comes after that for the next.
	p.Eval(`(() => {
		const real = fetch, late = new Promise((resolve) => (window.release = resolve))
		window.fetch = async (path, options) => {
			const response = await real(path, options)
			if (!options?.body?.includes('"slow"')) return response
			const answer = await response.json()
			await late
			setTimeout(() => (window.delivered = true))
			return { ok: true, json: async () => answer }
		}
	})()`)
	p.find("slow")
	p.find("quick")
	p.shows("customer-name", "quick")
	p.Eval("release()")
	p.await("window.delivered")
	if got := p.text("customer-name"); got != "quick" {
		t.Errorf("a late answer shows %s", got)
	}
}

// TestConsoleSetups: the lookup makes sense without a policy file, with 1,000 policies, in another
// database, after a failed reload, on a replica and in a cluster.
func TestConsoleSetups(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p := openConsole(t, startServer(t, withMetrics(t)))
	p.shows("policy-file", "none")
	p.enter("search", "acme")
	p.shows("top-note", "Nothing in this list matches.", "Find acme")
	p.press("top-note", "Find acme")
	p.shows("key-verdict", "No key of this name was found")

	var file strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&file, "p%d day 5/day\np%[1]d:pro day 50/day\n", i)
	}
	path := filepath.Join(t.TempDir(), "policies.conf")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file.String())
	configure := func(c *Config) {
		withMetrics(t)(c)
		c.PolicyFile = path
	}
	master, replica := startServer(t, configure), startServer(t, configure)
	c := dial(t, master)
	c.run("CL.CHARGE acme p900 5")
	c.expect("SELECT 3", "OK")
	c.run("CL.CHARGE acme p7 2")
	p.visit(master)
	p.find("acme")
	p.shows("verdict", "refused by the policy “p900”")
	p.shows("policies", "5 of 5 used", "Showing 8 of 1,000 policies")
	p.press("policies", "Show more")
	p.shows("policies", "Showing 16 of")
	p.enter("policy-filter", "P999")
	p.await(`document.querySelectorAll(".policy").length === 1`)
	p.shows("call-plan", "pro")
	p.enter("call-plan", "pro")
	p.shows("policies", "0 of 50 used")
	p.shows("db", "Database 3")
	p.enter("db", "3")
	p.find("acme")
	p.shows("policies", "2 of 5 used")

	_, digest, _ := strings.Cut(c.run("CL.POLICY LIST"), `"digest" "`)
	write("shop minute 1/1m\n")
	p.shows("reload", "would remove the policy p0, ", "send CL.POLICY LOAD to each node")
	write("api minute many")
	c.run("CL.POLICY LOAD")
	p.shows("reload", "The policy file has not been applied", "The server's log says why")
	p.shows("policy-file", digest[:16], "failed")

	follows(t, replica, testenv.Address(master.config.Port))
	p.visit(replica)
	p.shows("warnings", "open the console of its master, the server at "+testenv.Address(master.config.Port))
	p.find("acme")
	p.shows("verdict", "refused by the policy “p900”")
	if got := p.count("#summary button:enabled"); got != "0" {
		t.Errorf("a replica offers %s changes", got)
	}

	node := startCluster(t, 1, 1, withConsolePolicies(t))
	p.visit(node[1])
	p.find("acme")
	p.press("summary", "Block")
	p.confirm()
	p.shows("verdict", "Blocked")
	expectStatus(t, dial(t, node[0]), 2, "acme", "api", "1")
}

// TestConsoleFindsTheNode: any node of a cluster serves any customer, also while the slot moves, under
// the ACL of the node that has the customer.
func TestConsoleFindsTheNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, 1, withConsolePolicies(t))
	first, second := dial(t, nodes[0]), dial(t, nodes[1])
	acme := slot.Of([]byte("acme"))
	expect := func(at *testServer, user, words, want string) {
		t.Helper()
		body := fmt.Sprintf(`{"User":%q,"Password":%[1]q,"Quoted":true,"Follow":true,"Words":[%s]}`, user, words)
		if got := askWebAs(t, at, "localhost", "POST", "/command", body); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
	expectUsage := func(at *testServer, user, want string) {
		t.Helper()
		body := fmt.Sprintf(`{"User":%q,"Password":%[1]q,"ID":"acme"}`, user)
		if got := askWebAs(t, at, "localhost", "POST", "/customer", body); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
	if nodes[0].hooks.View().Owner(acme) != nodes[0].hooks.View().Self {
		first, second, nodes[0], nodes[1] = second, first, nodes[1], nodes[0]
	}
	for _, s := range nodes {
		first.run("CL.CHARGE acme tokens 7")
		expectUsage(s, "", `"used":7`)
		expect(s, "", `"CL.RESET","acme"`, `{"reply":1}`)
	}

	second.expect("ACL SETUSER ann on >ann ~* +@all", "OK")
	expect(nodes[1], "ann", `"CL.ASSIGN","acme","BLOCK"`, "which does not know this user and password")
	first.expect("ACL SETUSER ann on >ann ~* +cl.usage", "OK")
	expect(nodes[1], "ann", `"CL.ASSIGN","acme","BLOCK"`, "NOPERM")
	expectUsage(nodes[1], "ann", `"blocked":0`)

	ids := idsOf(nodes)
	second.expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", acme, ids[0]), "OK")
	first.expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", acme, ids[1]), "OK")
	for _, s := range nodes {
		eventually(t, "the node knows of the move", func() bool {
			move, _ := s.hooks.View().Move(acme)
			return move.Migrating
		})
		expect(s, "", `"CL.ASSIGN","acme","BLOCK"`, `{"reply":"OK"}`)
		expectUsage(s, "", `"blocked":1`)
	}
	second.expect("DBSIZE", "1")
}

// TestConsoleFindsTheNodeOverTLS: the node's certificate serves only a user who has a password.
func TestConsoleFindsTheNodeOverTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	withTLS := withSeparateCertificates(t)
	configure := func(c *Config) {
		withConsolePolicies(t)(c)
		withTLS(c)
		c.ClusterEnabled, c.TLSCluster = true, true
	}
	owner, other := startServer(t, configure), startServer(t, configure)
	dial(t, owner).expect("CLUSTER ADDSLOTSRANGE 0 16383", "OK")
	dial(t, other).expect(fmt.Sprintf("CLUSTER MEET 127.0.0.1 %d", owner.config.TLSPort), "OK")
	for _, s := range []*testServer{owner, other} {
		dial(t, s).expect("ACL SETUSER ann on >secret ~* +cl.usage", "OK")
	}
	for credentials, want := range map[string]string{``: "sign in with a password", `"User":"ann","Password":"secret",`: `"plan"`} {
		eventually(t, "the answer has "+want, func() bool {
			return strings.Contains(askWebAs(t, other, "localhost", "POST", "/command", `{`+credentials+`"Follow":true,"Words":["CL.USAGE","acme"]}`), want)
		})
	}
}
