package consoletest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleLastSnapshot: the server's start, which LASTSAVE reports at first, is not shown as a
// snapshot.
func TestConsoleLastSnapshot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	c.expect("CONFIG SET stop-writes-on-bgsave-error no", "OK") // the page would log /readyz's 503
	p := openConsole(t, s)
	p.shows("persistence", "Last snapshotnone since the server started")
	repair := failSnapshot(t, s)
	p.shows("persistence", "failed; last good one: none since the server started")
	repair()
	eventually(t, "the snapshot is shown", func() bool {
		text := p.text("persistence")
		return strings.Contains(text, " ago") && !strings.Contains(text, "none") && !strings.Contains(text, "failed")
	})
}

// failSnapshot has a snapshot fail, by putting a folder in the place of its file. repair saves one.
func failSnapshot(t *testing.T, s *testServer) (repair func()) {
	t.Helper()
	path := filepath.Join(s.config.Dir, s.config.DBFilename)
	if err := os.MkdirAll(filepath.Join(path, "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	c := dial(t, s)
	c.expect("BGSAVE", "Background saving started")
	awaitInfo(t, s, "rdb_last_bgsave_status:err")
	return func() {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
		eventually(t, "no retry is under way", func() bool { return c.run("SAVE") == "OK" })
	}
}

// TestConsoleIsLegible: at any width, no word of a table's head is broken, the plots' labels have
// their full size, and a long key does not widen the page.
func TestConsoleIsLegible(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	exhaust(dial(t, s), strings.Repeat("x", 100))
	exhaust(dial(t, s), strings.Repeat("y", 900))
	p := openConsole(t, s)
	p.shows("top", "name is cut")
	const brokenWords = `[...document.querySelectorAll("th:not(:has(span)), th span")].flatMap((th) =>
		[...th.textContent.matchAll(/\S+/g)].filter((word) => {
			const range = new Range()
			range.setStart(th.firstChild, word.index)
			range.setEnd(th.firstChild, word.index + word[0].length)
			return range.getClientRects().length > 1
		}))`
	const unscaled = `[...document.querySelectorAll("svg")].every((svg) =>
		svg.querySelector("text") && Math.abs(svg.getScreenCTM().a - 1) < 0.01)`
	for _, width := range []int{320, 375, 1280} {
		p.Call("Emulation.setDeviceMetricsOverride", map[string]any{
			"width": width, "height": 700, "deviceScaleFactor": 1, "mobile": true,
		})
		eventually(t, "the plots are drawn at their size", func() bool { return p.Eval(unscaled) == "true" })
		if got := p.Eval(brokenWords); got != "" {
			t.Errorf("broken at %d px: %s", width, got)
		}
		if p.Eval("document.documentElement.scrollWidth") != strconv.Itoa(width) {
			t.Errorf("the page is wider than %d px", width)
		}
	}
}
