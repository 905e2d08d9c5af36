package maxmemory

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

func TestEvictionIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, config.VolatileShort, 1)
		r.add("otp:%d", 0, 20_000, short)
		for _, step := range []struct {
			after time.Duration
			lines int
		}{{0, 1}, {59 * time.Second, 1}, {time.Second, 2}} {
			time.Sleep(step.after)
			r.lowerTo(r.UsedBytes() * 3 / 4)
			r.idle()
			if got := strings.Count(r.logged(), `short-lived keys are being evicted: keys named "otp:*"`); got != step.lines {
				t.Fatalf("after %v more, the log has %d lines, want %d:\n%s", step.after, got, step.lines, r.logged())
			}
		}
		if m := r.Report(); m.LastEvicted.Percent != 100 || m.LastEvictedBudget.Name != "" {
			t.Errorf("got %+v, want only short keys as evicted", m)
		}
	})
}

func TestKeptKeysAreLoggedAsTheyFillTheServer(t *testing.T) {
	r := newRig(t, config.VolatileShort, 2)
	r.add("month:%d", 0, 5000, long)
	seen := 0
	for _, step := range []struct {
		percent       int64 // of their cap
		line, largest string
	}{
		{75, "", ""},
		{85, "Memory is nearly full", `keys named "month:*"`},
		{101, "Memory is full", `keys named "month:*"`},
		{50, "have room again", ""},
	} {
		r.config.MaxMemoryBytes = r.KeptBytes() * 100 / step.percent / 15 * 16
		for range 3 { // the first only asks for samples
			r.WatchKept()
		}
		added := r.logged()[seen:]
		seen += len(added)
		if strings.Count(added, "\n") != min(1, len(step.line)) || !strings.Contains(added, step.line) || r.Kept().Largest.Name != step.largest {
			t.Errorf("at %d%%: got %+v and the log %q, want %q as the largest and the line %q", step.percent, r.Kept(), added, step.largest, step.line)
		}
	}
}
