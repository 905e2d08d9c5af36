package consoletest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/chromium"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// A consolePage is the console in a browser.
type consolePage struct {
	*chromium.Page
	t *testing.T
}

func openConsole(t *testing.T, s *testServer) consolePage {
	t.Helper()
	p := openBrowser(t)
	p.visit(s)
	return p
}

// openBrowser fails the test for any error that a page logs, unless it has one of the expected texts.
func openBrowser(t *testing.T, expected ...string) consolePage {
	t.Helper()
	p := consolePage{chromium.Open(t, realredis.Tool(t, "chromium")), t}
	t.Cleanup(func() {
		for _, problem := range p.Problems {
			if !slices.ContainsFunc(expected, func(text string) bool { return strings.Contains(problem, text) }) {
				t.Error(problem)
			}
		}
	})
	return p
}

// load opens an address in a new document, even if only its fragment differs from the present one.
func (p consolePage) load(address string) {
	p.t.Helper()
	for _, address := range []string{"about:blank", address} {
		p.Call("Page.navigate", map[string]any{"url": address})
		p.await(`document.readyState === "complete" && (location.href === "about:blank") === ` + fmt.Sprint(address == "about:blank"))
	}
}

// openSignIn opens the console of a server that has a password.
func openSignIn(t *testing.T, s *testServer) consolePage {
	t.Helper()
	p := openBrowser(t, "status of 403")
	p.load(fmt.Sprintf("http://127.0.0.1:%d/", s.config.MetricsPort))
	p.shows("state", "Not signed in")
	return p
}

func (p consolePage) visit(s *testServer) {
	p.t.Helper()
	port := strconv.Itoa(s.config.MetricsPort)
	p.Call("Page.navigate", map[string]any{"url": "http://127.0.0.1:" + port + "/"})
	p.await(`location.port === "` + port + `"`)
	p.shows("state", ", version ") // it is ready
}

// jsString returns a string literal.
func jsString(text string) string {
	literal, _ := json.Marshal(text) // a string cannot fail
	return string(literal)
}

func (p consolePage) text(id string) string {
	return p.Eval(`document.getElementById("` + id + `")?.textContent.replaceAll("\u00a0", " ")`)
}

func (p consolePage) count(selector string) string {
	return p.Eval(`document.querySelectorAll(` + jsString(selector) + `).length`)
}

func (p consolePage) await(condition string) {
	p.t.Helper()
	eventually(p.t, condition, func() bool { return p.Eval("Boolean("+condition+")") == "true" })
}

func (p consolePage) shows(id string, wants ...string) {
	p.t.Helper()
	for _, want := range wants {
		for deadline := time.Now().Add(patience); !strings.Contains(p.text(id), want); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				p.t.Fatalf("%s shows %q, without %q", id, p.text(id), want)
			}
		}
	}
}

func (p consolePage) enter(id, value string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf(`(() => {
		const field = document.getElementById(%q)
		field.value = %s
		for (const kind of ["input", "change"]) field.dispatchEvent(new Event(kind, { bubbles: true }))
	})()`, id, jsString(value)))
}

// press waits for the button within an element that has this name for a screen reader, and clicks it.
func (p consolePage) press(id, name string) {
	p.t.Helper()
	button := fmt.Sprintf(`[...document.querySelectorAll("#%s button")].find((b) => (b.ariaLabel ?? b.textContent) === %s)`, id, jsString(name))
	p.await(`((b) => (b?.click(), b))(` + button + `)`)
}

// confirm chooses the options whose labels begin with these words, confirms the dialog, and waits
// until it has closed.
func (p consolePage) confirm(options ...string) {
	p.t.Helper()
	for _, option := range options {
		p.Eval(`[...document.querySelectorAll("dialog label")].find((l) => l.textContent.startsWith(` + jsString(option) + `)).click()`)
	}
	p.previewed()
	p.Eval(`document.getElementById("confirm").click()`)
	p.await(`!document.querySelector("dialog") || document.getElementById("dialog-error").textContent`)
	if p.count("dialog") != "0" {
		p.t.Fatal(p.text("dialog-error"))
	}
}

// previewed waits until the dialog says what follows from its values, and returns that.
func (p consolePage) previewed() string {
	p.t.Helper()
	p.await(`document.getElementById("dialog-preview").ariaBusy !== "true"`)
	return p.text("dialog-preview")
}

// confirmFails confirms the dialog, expects an error in it, and cancels it.
func (p consolePage) confirmFails(want string) {
	p.t.Helper()
	p.Eval(`document.getElementById("confirm").click()`)
	p.shows("dialog-error", want)
	p.cancel()
}

func (p consolePage) cancel() {
	p.t.Helper()
	p.Eval(`document.getElementById("cancel").click()`)
	p.await(`!document.querySelector("dialog")`)
}

func (p consolePage) find(id string) {
	p.t.Helper()
	p.enter("id", id)
	p.press("find", "Find")
}

// checkLimit waits for a key, and asks how it stands under a limit.
func (p consolePage) checkLimit(limit string) {
	p.t.Helper()
	p.await(`document.getElementById("limit").checkVisibility()`)
	p.enter("limit", limit)
	p.press("inspect", "Check")
}

// lacks checks that none of these texts is visible on the page, in any case.
func (p consolePage) lacks(texts ...string) {
	p.t.Helper()
	visible := p.Eval("document.body.innerText")
	for _, text := range texts {
		if strings.Contains(strings.ToLower(visible), strings.ToLower(text)) {
			p.t.Errorf("the page has %q: %s", text, visible)
		}
	}
}

func (p consolePage) typeCredentials(user, password string) {
	p.t.Helper()
	p.Eval(`document.getElementById("account").click()`)
	p.enter("user", user)
	p.enter("password", password)
}

// key presses Tab or Enter, as a keyboard does.
func (p consolePage) key(name string) {
	code := map[string]int{"Tab": '\t', "Enter": '\r'}[name]
	for _, kind := range []string{"keyDown", "keyUp"} {
		p.Call("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": name, "code": name, "windowsVirtualKeyCode": code, "text": string(rune(code))})
	}
}

// centre scrolls to an element, and returns its middle in the viewport.
func (p consolePage) centre(selector string) (x, y float64) {
	p.t.Helper()
	element := `document.querySelector(` + jsString(selector) + `)`
	p.await(element + `?.checkVisibility()`)
	place := p.Eval(`((e) => (e.scrollIntoView({ block: "nearest" }), ((r) => [r.x + r.width / 2, r.y + r.height / 2].join(" "))(e.getBoundingClientRect())))(` + element + `)`)
	if _, err := fmt.Sscan(place, &x, &y); err != nil {
		p.t.Fatal(err)
	}
	return x, y
}

// clickAt clicks as a mouse does. count is 2 for the second half of a double click.
func (p consolePage) clickAt(x, y float64, count int) {
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		p.Call("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": count})
	}
}

// hold keeps back the page's requests for a path, until the returned function is called.
func (p consolePage) hold(path string) (release func()) {
	p.Eval(`(() => {
		const real = fetch, released = new Promise((resolve) => (window.release = () => resolve((fetch = real))))
		fetch = (path, options) => (path === ` + jsString(path) + ` ? released.then(() => real(path, options)) : real(path, options))
	})()`)
	return func() { p.Eval("release()") }
}

// isInView reports whether an element is visible within the viewport, and covered by nothing.
func (p consolePage) isInView(selector string) bool {
	return p.Eval(`((e) => e && ((r) => e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2)))(e.getBoundingClientRect()))`+
		`(document.querySelector(`+jsString(selector)+`))`) == "true"
}

// fitsWidths checks that nothing widens the page on a phone, and leaves it wide.
func (p consolePage) fitsWidths() {
	p.t.Helper()
	for _, width := range []int{320, 1280} {
		p.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 700, "deviceScaleFactor": 1, "mobile": true})
		if got := p.Eval("document.documentElement.scrollWidth"); got != strconv.Itoa(width) {
			p.t.Errorf("at %d px the page is %s wide", width, got)
		}
	}
}
