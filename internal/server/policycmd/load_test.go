package policycmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
)

func TestReloadLogsItsCosts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policies.conf")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	many := func(n int) (content string) {
		for i := range n {
			content += fmt.Sprintf("p%d l 1/1m\n", i)
		}
		return content
	}
	write("api month 5/month\n")
	log, logged := unittest.Log(t)
	s, err := New(path, shard.New(1), log)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		content  string
		warnings int
		last     string
	}{
		{"api month 6/month\n", 0, ""},
		{"api monthly", 1, "the old ones remain in use"},
		{"api monthly 6/month", 2, path + ": the limit api month is gone"},
		{"api monthly 6/month\n" + many(maxLoggedWarnings), 0, ""},
		{"api monthly 6/month\n", maxLoggedWarnings, "the policy p49 is gone"},
		{many(maxLoggedWarnings + 1), 1, "the policy api is gone"},
		{"api monthly 6/month\n", maxLoggedWarnings + 1, "leaves out 1 more"},
	} {
		before := len(logged())
		write(step.content)
		_ = s.Reload() // a fault shows in the log
		warnings := strings.Split(logged()[before:], " # ")
		if len(warnings)-1 != step.warnings || !strings.Contains(warnings[len(warnings)-1], step.last) {
			t.Errorf("%.30q logs %q", step.content, warnings)
		}
	}
}
