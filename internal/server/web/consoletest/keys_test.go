package consoletest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/engine/topk"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// awkwardKeys are names of keys, each with how the console shows it. Many are what another would turn
// into if it were mangled.
var awkwardKeys = map[string]string{
	"alice":              `alice`,
	"ali\nce":            `"ali\nce"`,
	`ali\nce`:            `ali\nce`,
	`"ali\nce"`:          `"\"ali\\nce\""`,
	"alice\r":            `"alice\r"`,
	" alice":             `" alice"`,
	"ali\u200bce":        `"ali\u200bce"`,
	"\u202eecila":        `"\u202eecila"`,
	"id:\xff":            `"id:\xff"`,
	"id:\xfe\x00":        `"id:\xfe\x00"`,
	"id:\ufffd":          "id:\ufffd",
	"":                   `""`,
	"Zoë  日本":            "Zoë  日本",
	"a*[l]?":             "a*[l]?",
	"wait...":            "wait...",
	`<img src="x">&amp;`: `<img src="x">&amp;`,

	strings.Repeat("x", topk.MaxKeyBytes): strings.Repeat("x", topk.MaxKeyBytes),
}

// TestConsoleQuotedIsOptional: a request without Quoted has no escapes, and no keys in its answer.
func TestConsoleQuotedIsOptional(t *testing.T) {
	t.Parallel()
	s := startServer(t, withMetrics(t))
	dial(t, s).do("CL.THROTTLE", `"k"`, "0", "1", "3600", "2")
	dial(t, s).do("CL.THROTTLE", `"k"`, "0", "1", "3600")
	for _, row := range [][2]string{
		{`{"Words":["CL.TOP","WITHSCORES"]}`, `{"reply":["\"k\"",1]}`},
		{`{"Quoted":true,"Words":["CL.TOP"]}`, `{"reply":["\"k\""],"keys":[{"name":"\"\\\"k\\\"\""}]}`},
		{`{"Quoted":true,"Words":["DEL","\"k\""]}`, `{"reply":0}`},
		{`{"Quoted":true,"Words":["DEL","\"k"]}`, `{"reply":null,"error":"a name that begins with \" must end with one, ` +
			`and may have escapes such as \\n, \\xff, \\\" and \\\\ in between"}`},
		{`{"Words":["DEL","\"k\""]}`, `{"reply":1}`},
	} {
		if got := askWebAs(t, s, "localhost", "POST", "/command", row[0]); got != row[1] {
			t.Errorf("%s: %s, want %s", row[0], got, row[1])
		}
	}
}

// exhaust has a key refused once under the limit 0 1 3600.
func exhaust(c *client, key string) {
	c.do("CL.THROTTLE", key, "0", "1", "3600")
	c.do("CL.THROTTLE", key, "0", "1", "3600")
}

// TestConsoleKeyNames: the console inspects and resets exactly the key that was chosen, and offers
// nothing for a name that is cut or masked.
func TestConsoleKeyNames(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	long := strings.Repeat("x", topk.MaxKeyBytes+1)
	exhaust(c, long)
	for key := range awkwardKeys {
		exhaust(c, key)
	}
	p := openConsole(t, s)
	p.shows("top", long[:topk.MaxKeyBytes]+" (name is cut)")
	if buttons, images := p.count("#top button"), p.count("#top img"); buttons != fmt.Sprint(len(awkwardKeys)) || images != "0" {
		t.Fatalf("%s buttons and %s images", buttons, images)
	}
	reset := func(key string, left int) {
		t.Helper()
		p.press("key", "Reset key")
		p.confirm()
		if exists, keys := c.do("EXISTS", key), c.run("DBSIZE"); exists != "0" || keys != fmt.Sprint(left) {
			t.Fatalf("after the reset of %q: EXISTS %s, DBSIZE %s", key, exists, keys)
		}
	}
	left := len(awkwardKeys)
	for key, name := range awkwardKeys {
		p.press("top", name)
		p.checkLimit("1/1h")
		p.shows("key-note", "The next call is refused")
		p.shows("key-verdict", "refused about 1 time")
		if shown := p.text("key-name"); shown != name || p.count("img") != "1" { // the logo
			t.Errorf("%q is shown as %q, with %s images", key, shown, p.count("img"))
		}
		reset(key, left)
		left--
	}
	p.find(long)
	p.shows("key-verdict", "this name is too long for the ranking")
	p.fitsWidths()
	reset(long, 0)

	for _, privacy := range []string{"cut", "hash"} {
		c.expect("CONFIG SET top-keys-privacy "+privacy, "OK")
		p.enter("db", "0") // asks again
		p.shows("top", notify.ShownKey("alice", privacy)+" (name is masked)")
		if got := p.count("#top button"); got != "0" {
			t.Errorf("%s: %s keys can be chosen", privacy, got)
		}
	}
}

// checkNeedsLimit checks that there is a verdict only for the key and limit that are in the form, or
// with an empty form for the limit in the ranking. The key k must be exhausted.
func checkNeedsLimit(p consolePage, c *client) {
	t := p.t
	noVerdict := func(when string) {
		t.Helper()
		if got := p.text("key-note") + p.text("standing"); strings.Contains(got, "next call") || strings.Contains(got, "Used") {
			t.Errorf("%s: %s", when, got)
		}
	}
	p.press("top", "k")
	p.shows("key-name", "k")
	p.shows("key-note", "The next call is refused", "the limit that last refused this key")
	for limit, understood := range map[string]string{"0 1 3600": "0 1 3600", "0 1 1h": "0 1 3600", "1/1h": "1 per hour"} {
		p.enter("limit", limit)
		noVerdict("after the limit has changed")
		p.press("inspect", "Check")
		p.shows("key-note", "The next call is refused", "the limit that you entered: "+understood+".")
	}
	p.enter("limit", "1m")
	p.press("inspect", "Check")
	p.shows("key-note", "A rule begins with a count and a period")
	p.enter("limit", "")
	p.press("key", "Reset key")
	p.confirm()
	p.shows("done", "The key k is reset.")
	p.shows("key-note", "The next call passes", "the limit that last refused this key")
	c.expect("EXISTS k", "0")
}
