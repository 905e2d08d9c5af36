package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestRulesInTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/CELLGATE-RULES.md")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, block := range regexp.MustCompile("(?s)```yaml\n(domain: (\\w+).*?)```").FindAllSubmatch(page, -1) {
		if err := os.WriteFile(string(block[2])+".yaml", block[1], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	session := regexp.MustCompile("(?s)\\$ cellgate ([^\n]*)\n(.*?)```").FindStringSubmatch(string(page))
	for command, want := range map[string]string{"validate --strict .": "ok: 6 rules in 3 domains\n", session[1]: session[2]} {
		var out strings.Builder
		if err := run(strings.Fields(command), nil, &out); err != nil || out.String() != want {
			t.Errorf("cellgate %s: got %v and\n%s", command, err, &out)
		}
	}
}
