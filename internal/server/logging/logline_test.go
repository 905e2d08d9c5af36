package logging

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// TestLogLine: each format tells the same, in a line even where the text has several.
func TestLogLine(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 30, 8, 47, 53, 984e6, time.UTC)
	for format, want := range map[string]string{
		config.LogLegacy: `%d:M 30 Nov 2026 08:47:53.984 # user "a" left`,
		config.LogLogfmt: `time=2026-11-30T08:47:53.984Z level=warning msg="user \"a\" left" pid=%d`,
		config.LogJSON:   `{"time":"2026-11-30T08:47:53.984Z","level":"warning","msg":"user \"a\" left","pid":%d}`,
	} {
		if got := string(logLine(format, false, now, logWarning, `user "a" left`)); got != fmt.Sprintf(want, os.Getpid())+"\n" {
			t.Errorf("%s: %s", format, got)
		}
	}
	for level, name := range logNames {
		if got := string(logLine(config.LogJSON, false, now, logLevel(level), "a\nb")); !strings.Contains(got, `"level":"`+name+`","msg":"a\nb"`) || strings.Count(got, "\n") != 1 {
			t.Errorf("%s: %s", name, got)
		}
	}
}
