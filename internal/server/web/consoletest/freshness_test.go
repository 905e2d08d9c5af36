package consoletest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleSaysThatTheRankingIsPaused: under the pointer or the focus, beside any row. A tap pauses nothing.
func TestConsoleSaysThatTheRankingIsPaused(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	for i := range 15 {
		exhaust(c, fmt.Sprint("k", i))
	}
	p := openConsole(t, s)
	p.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 360, "height": 400, "deviceScaleFactor": 1, "mobile": true})
	expectPause := func(when string, want bool) {
		t.Helper()
		eventually(t, fmt.Sprintf("%s, the sign of a pause is in view: %v", when, want), func() bool { return p.isInView("#top-paused") == want })
	}
	const lastScore = "#top tr:nth-child(15) td.number"
	x, y := p.centre(lastScore)
	expectPause("at first", false)
	p.Call("Input.dispatchMouseEvent", map[string]any{"type": "mouseMoved", "x": x, "y": y})
	expectPause("under the pointer", true)
	p.Call("Input.dispatchMouseEvent", map[string]any{"type": "mouseMoved", "x": 1, "y": 1})
	expectPause("after the pointer has left", false)
	p.Eval(`document.querySelector("#top tr:last-child button").focus()`)
	expectPause("with the focus", true)
	p.Eval(`document.activeElement.blur()`)
	expectPause("after the focus has left", false)

	p.Call("Emulation.setTouchEmulationEnabled", map[string]any{"enabled": true})
	x, y = p.centre(lastScore)
	p.Call("Input.dispatchTouchEvent", map[string]any{"type": "touchStart", "touchPoints": []map[string]any{{"x": x, "y": y}}})
	p.Call("Input.dispatchTouchEvent", map[string]any{"type": "touchEnd", "touchPoints": []any{}})
	exhaust(c, "newcomer")
	p.shows("top", "newcomer")
	expectPause("after a tap", false)
}

// TestConsoleSaysThatFiguresAreOld: when the server hangs or has stopped, wherever the page is scrolled to.
func TestConsoleSaysThatFiguresAreOld(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	p := openBrowser(t, "net::ERR_")
	p.visit(s)
	p.await(`document.querySelector("#plot-keys text")`)
	expectOld := func(when string, want bool) {
		t.Helper()
		p.await(fmt.Sprintf(`document.getElementById("old").textContent.includes("are old") === %v`, want))
		for _, selector := range []string{"#state", "#plot-keys", "#shards"} {
			if p.Eval(`document.querySelector("` + selector + `").scrollIntoView()`); p.isInView("#old p") != want {
				t.Errorf("%s, at %s the notice is in view: %v, want %v", when, selector, !want, want)
			}
		}
		labels := p.Eval(`[...document.querySelectorAll("svg text, #state")].filter((e) => getComputedStyle(e).display !== "none").map((e) => e.textContent)`)
		if strings.Contains(labels, ",now") == want || strings.Contains(labels, "Ready") == want {
			t.Errorf("%s, the page shows %s", when, labels)
		}
	}
	expectOld("at first", false)
	release := p.hold("history")
	expectOld("while the server hangs", true)
	release()
	expectOld("when it answers again", false)
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectOld("when it has stopped", true)
	p.fitsWidths()
}
