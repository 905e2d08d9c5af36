package consoletest

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleTakesADoubleClickForOne: so does it a held Enter. Only the pager counts each click.
func TestConsoleTakesADoubleClickForOne(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	c := dial(t, s)
	for i := range 50 {
		c.expect(fmt.Sprintf("CL.ASSIGN c%d BLOCK", i), "OK")
	}
	p := openConsoleAsSupport(t, s)
	doubleClick := func(selector string) {
		x, y := p.centre(selector)
		p.clickAt(x, y, 1)
		p.clickAt(x, y, 2)
	}
	for _, row := range []struct{ button, request, want string }{
		{"#list-button", "scan", "50 customers."}, {"#list-download", "rows", "Downloaded 50 customers."},
	} {
		p.Call("Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": t.TempDir()})
		release := p.hold(row.request)
		doubleClick(row.button)
		p.key("Enter")
		release()
		p.await(`document.getElementById("list-job").hidden`)
		if got := p.text("list-note"); got != row.want {
			t.Errorf("after a double click and Enter on %s the page says %q, want %q", row.button, got, row.want)
		}
	}
	doubleClick("#list-next")
	p.shows("list-place", "41–50")

	// The second click lands on whatever the first has brought up.
	p.find("acme")
	p.press("summary", "Block")
	for _, selector := range []string{"dialog .option:last-child", "#cancel", "#confirm"} {
		x, y := p.centre(selector)
		p.clickAt(x, y, 2)
		if p.count(`dialog[open] #cancel:enabled`) != "1" || p.count(`dialog [value="0"]:checked`) != "1" {
			t.Fatalf("the second half of a double click has pressed %s", selector)
		}
	}
	p.cancel()
	doubleClick("#account")
	if p.text("account") != "Sign in" || p.count("dialog") != "0" {
		t.Error("a double click on Sign out has done more than to sign out")
	}

	p.press("policies", "Raise: tokens month")
	p.previewed()
	p.Call("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r", "autoRepeat": true})
	if p.count(`dialog[open] #cancel:enabled`) != "1" {
		t.Error("an Enter that is held down has confirmed a raise")
	}
}
