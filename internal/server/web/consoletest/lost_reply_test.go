package consoletest

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Each loss is JavaScript that stands in for a request. It may call send, which passes the request on.
const (
	brokenConnection = `await send(); throw new TypeError("Failed to fetch")`
	proxyTimeout     = `await send(); return new Response("<h1>", { status: 504, headers: { "Content-Type": "text/html" } })`
	plainProxyError  = `await send(); return new Response("upstream reset", { status: 503 })`
	cutOffAnswer     = `await send(); return new Response("{")`
	silentNode       = `await send(); return Response.json({ error: "EOF", unanswered: true })`
	repeatedRequest  = `await send(); return send()`
	lostRequest      = `throw new TypeError("Failed to fetch")`
)

// confirmWithLoss confirms the dialog, and lets a loss happen to the request that makes the change.
func (p consolePage) confirmWithLoss(loss string) {
	p.t.Helper()
	p.previewed()
	p.Eval(`(() => {
		const real = (window.realFetch = fetch)
		fetch = async (path, options) => {
			const send = () => real(path, options)
			if (path !== "change" && !options.body?.includes('"DEL"')) return send()
			fetch = real;
			` + loss + `
		}
		document.getElementById("confirm").click()
	})()`)
	p.shows("dialog-notice", "Your change may have been made")
	p.lacks("has not been made")
}

// TestConsoleAfterALostReply: every dialog says that its change may have been made, shows the present state, and
// does not offer to make an assignment twice.
func TestConsoleAfterALostReply(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	p := openConsole(t, s)
	for range 6 {
		c.run("CL.CHECK acme login 1")
	}
	c.run("CL.CHARGE acme tokens 10")
	p.find("acme")
	for _, row := range []struct {
		part, button, field, value, loss, state string
		mayRepeat                               bool
	}{
		{"policies", "Raise: tokens month", "amount", "5000", brokenConnection, "top-up of 5,000", false},
		{"policies", "Raise: tokens month", "amount", "1", repeatedRequest, "10 of 6,001 used", false},
		{"assignments", "Remove: tokens month: top-up of 5,001", "", "", proxyTimeout, "No plan, billing day or exception", false},
		{"policies", "Raise: api minute", "", "", silentNode, "api minute: 200 per minute", false},
		{"summary", "Change plan", "new-plan", "pro", plainProxyError, "Plan pro, with no end", false},
		{"summary", "Billing day", "day", "15", cutOffAnswer, "Billing day 15", false},
		{"summary", "Block", "", "", brokenConnection, "Blocked, until", false},
		{"summary", "Unblock", "", "", repeatedRequest, "Banned in login", false},
		{"policies", "Lift ban: login", "", "", brokenConnection, "login tries: 5 of 5 used", true},
		{"summary", "Reset all usage", "", "", proxyTimeout, "Nothing is used", true},
		{"customer-footer", "Erase customer", "", "", brokenConnection, "No plan, billing day or exception", false},
	} {
		if p.press(row.part, row.button); row.field != "" {
			p.enter(row.field, row.value)
		}
		p.confirmWithLoss(row.loss)
		p.shows("dialog-notice", row.state)
		if offered := p.count("#confirm:not([hidden])") == "1"; offered != row.mayRepeat {
			t.Errorf("after %s, the dialog offers the change again: %v, want %v", row.button, offered, row.mayRepeat)
		}
		p.cancel()
	}

	// A request that never arrived can be confirmed again.
	p.press("policies", "Raise: tokens month")
	p.confirmWithLoss(lostRequest)
	p.fitsWidths()
	p.confirm()
	p.shows("policies", "Top-up of 1,000")

	// The server is out of reach for a while after the change.
	p.press("policies", "Raise: tokens month")
	p.confirmWithLoss(`await send(); fetch = () => Promise.reject(new TypeError()); throw new TypeError()`)
	p.shows("dialog-notice", "cannot be read")
	p.Eval(`(fetch = realFetch, document.getElementById("confirm").click())`)
	p.shows("dialog-notice", "may have been made", "top-up of 2,000")
	p.cancel()
	if usage := c.run("CL.USAGE acme tokens"); !strings.Contains(usage, `"extra" 2000`) {
		t.Errorf("after two raises by 1,000: %s", usage)
	}

	exhaust(c, "k")
	p.find("k")
	p.press("key", "Reset key")
	p.confirmWithLoss(proxyTimeout)
	p.shows("dialog-notice", "Nothing is counted for this key now")
}
