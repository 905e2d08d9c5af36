package server

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/chromium"
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/internal/topk"
	"github.com/cellserver/cellserver/server/internal/notify"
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
	"wait...":            "wait...",
	`<img src="x">&amp;`: `<img src="x">&amp;`,

	strings.Repeat("x", topk.MaxKeyBytes): strings.Repeat("x", topk.MaxKeyBytes),
}

// TestConsoleQuotedIsOptional: a request without Quoted has no escapes, and no keys in its answer.
func TestConsoleQuotedIsOptional(t *testing.T) {
	parallel(t)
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

// A consolePage is the console in a browser.
type consolePage struct {
	*chromium.Page
	t *testing.T
}

func openConsole(t *testing.T, s *Server) consolePage {
	t.Helper()
	p := consolePage{chromium.Open(t, realredis.Tool(t, "chromium")), t}
	p.Call("Page.navigate", map[string]any{"url": fmt.Sprintf("http://127.0.0.1:%d/", s.config().MetricsPort)})
	p.shows("state", "Ready")
	t.Cleanup(func() {
		for _, problem := range p.Problems {
			t.Error(problem)
		}
	})
	return p
}

func (p consolePage) text(id string) string {
	return p.Eval(`document.getElementById("` + id + `")?.textContent`)
}

func (p consolePage) shows(id, want string) {
	p.t.Helper()
	eventually(p.t, id+" shows "+want, func() bool { return strings.Contains(p.text(id), want) })
}

func (p consolePage) enter(id, value string) {
	p.Eval(fmt.Sprintf(`(() => {
		const field = document.getElementById(%q)
		field.value = %q
		for (const kind of ["input", "change"]) field.dispatchEvent(new Event(kind, { bubbles: true }))
	})()`, id, value))
}

// choose clicks the key that is listed under this name.
func (p consolePage) choose(name string) {
	p.t.Helper()
	literal, _ := json.Marshal(name) // a string cannot fail
	p.Eval(`[...document.querySelectorAll("#top button")].find((b) => b.textContent === ` + string(literal) + `).click()`)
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
	parallel(t)
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	long := strings.Repeat("x", topk.MaxKeyBytes+1)
	exhaust(c, long)
	for key := range awkwardKeys {
		exhaust(c, key)
	}
	p := openConsole(t, s)
	c = dial(t, s) // the browser may have taken all of the first connection's time
	p.shows("top", long[:topk.MaxKeyBytes]+" (name is cut)")
	count := func(selector string) string { return p.Eval(`document.querySelectorAll("` + selector + `").length`) }
	if buttons, images := count("#top button"), count("#top img"); buttons != fmt.Sprint(len(awkwardKeys)) || images != "0" {
		t.Fatalf("%s buttons and %s images", buttons, images)
	}
	p.enter("burst", "0")
	p.enter("count", "1")
	p.enter("period", "3600")
	reset := func(key string, left int) {
		t.Helper()
		p.Eval(`document.getElementById("reset").click()`)
		p.shows("key-note", "Reset: all tokens are back.")
		if exists, keys := c.do("EXISTS", key), c.run("DBSIZE"); exists != "0" || keys != fmt.Sprint(left) {
			t.Fatalf("after the reset of %q: EXISTS %s, DBSIZE %s", key, exists, keys)
		}
	}
	left := len(awkwardKeys)
	for key, name := range awkwardKeys {
		p.choose(name)
		p.shows("key-note", "The next call is refused.")
		reset(key, left)
		left--
	}
	p.enter("key", long)
	reset(long, 0)

	for _, privacy := range []string{"cut", "hash"} {
		c.expect("CONFIG SET top-keys-privacy "+privacy, "OK")
		p.enter("db", "0") // asks again
		p.shows("top", notify.ShownKey("alice", privacy)+" (name is masked)")
		if got := count("#top button"); got != "0" {
			t.Errorf("%s: %s keys can be chosen", privacy, got)
		}
	}
}

// TestConsoleNeedsLimit: there is a verdict only for the key and limit that are in the form.
func TestConsoleNeedsLimit(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	exhaust(c, "k")
	p := openConsole(t, s)
	noVerdict := func(when string) {
		t.Helper()
		if got := p.text("key-note") + p.text("standing"); strings.Contains(got, "next call") || strings.Contains(got, "Tokens") {
			t.Errorf("%s: %s", when, got)
		}
	}
	p.shows("top", "k")
	for _, field := range [][2]string{{"burst", "0"}, {"count", "1"}, {"period", "3600"}} {
		p.choose("k")
		p.shows("key-note", "enter the limit")
		noVerdict("without " + field[0])
		p.enter(field[0], field[1])
	}
	p.choose("k")
	p.shows("key-note", "The next call is refused. This assumes the limit that you entered: 0 1 3600.")
	p.enter("period", "")
	noVerdict("after the limit has changed")
	p.Eval(`document.getElementById("reset").click()`)
	p.shows("key-note", "Reset: all tokens are back.")
	noVerdict("after a reset without a limit")
	c.expect("EXISTS k", "0")
}
