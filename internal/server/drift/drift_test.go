package drift

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/unittest"
)

func TestTracker(t *testing.T) {
	var now time.Duration
	var own, seen string
	log, logged := unittest.Log(t)
	tracker := Tracker{Options: Options{Log: log, Now: func() int64 { return int64(now) }, Digest: func() string { return own }}}
	for i, step := range []struct {
		after                   time.Duration
		own, b, c               string // the digests here, and what b:1 and c:1 tell
		differing, logsOnceWith string
	}{
		{0, "", None, None, "", ""},
		{Grace, "", None, None, "", ""},

		// A rolling change is quiet, and the next one has the whole time again.
		{0, "aa", "bb", "aa", "", ""},
		{Grace - 1, "aa", "bb", "aa", "", ""},
		{1, "bb", "bb", "aa", "", ""},
		{Grace - 1, "bb", "cc", "aa", "", ""},

		{1, "bb", "cc", None, "c:1", "differ from those of c:1, which has no policy file, while this server has digest bb."},
		{Grace - 1, "bb", "dd", None, "b:1 c:1", "differ from those of b:1, which has digest dd, while this server has digest bb."},
		{Grace, "ee", "dd", None, "b:1 c:1", ""},
		{1, "dd", "dd", "", "c:1", "no longer differ from those of b:1: both have digest dd"},
		{Grace - 2, "dd", "", "", "c:1", ""},
		{1, "dd", "", "", "", "no longer compared with those of c:1"},

		{0, "dd", "a\nb", strings.Repeat("a", maxDigestBytes+1), "", ""},
		{Grace, "dd", "a\nb", strings.Repeat("a", maxDigestBytes+1), "", ""},
		{0, "dd", strings.Repeat("a", maxDigestBytes), "", "", ""},
		{Grace, "dd", strings.Repeat("a", maxDigestBytes), "", "b:1", "differ from those of b:1"},
	} {
		now, own = now+step.after, step.own
		tracker.Hear("c:1", step.c)
		tracker.Hear("b:1", step.b)
		tracker.Expire()
		if got := strings.Join(tracker.Differing(), " "); got != step.differing {
			t.Errorf("step %d: %q differ, want %q", i, got, step.differing)
		}
		news := logged()[len(seen):]
		if seen += news; strings.Count(news, "\n") != min(1, len(step.logsOnceWith)) || !strings.Contains(news, step.logsOnceWith) {
			t.Errorf("step %d: logged %q, want %q", i, news, step.logsOnceWith)
		}
	}
}
