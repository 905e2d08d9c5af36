package config

import (
	"strings"
	"testing"
)

func TestDeprecatedHelp(t *testing.T) {
	const want = "  --port                      TCP port to listen on, 0 for none (default 6379)\n"
	if got := Help(); !strings.Contains(got, want) || strings.Count(got, "\n") != len(Options()) {
		t.Errorf("got\n%s", got)
	}
}
