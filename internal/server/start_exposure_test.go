package server

import (
	"strings"
	"testing"
)

// TestWarningOfExposure: the log of a start says whether strangers can use the server, or are turned away for lack of a password.
func TestWarningOfExposure(t *testing.T) {
	parallel(t)
	const turnedAway, open = "so protected-mode turns away clients of other machines at 0.0.0.0:", "WARNING: anyone who reaches 0.0.0.0:"
	for _, row := range []struct{ lines, warning string }{
		{"bind 127.0.0.1", ""},
		{"bind 127.0.0.1\nprotected-mode no", ""},
		{"bind 0.0.0.0", turnedAway},
		{"bind 0.0.0.0\nprotected-mode no", open},
		{"bind 0.0.0.0\nprotected-mode no\nrequirepass x", ""},
		{"bind 0.0.0.0\nprotected-mode no\nuser default off", ""},
	} {
		_, logged := startLogged(t, func(c *Config) { readLines(t, c, row.lines) })
		got := logged()
		if !strings.Contains(got, row.warning) || row.warning == "" && (strings.Contains(got, turnedAway) || strings.Contains(got, open)) {
			t.Errorf("%q: no %q, or another warning, in\n%s", row.lines, row.warning, got)
		}
	}
}
