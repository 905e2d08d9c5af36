package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestRulesInTheManual(t *testing.T) {
	for name, validated := range map[string]string{
		"CELLGATE-RULES.md": "ok: 6 rules in 3 domains\n", "CELLGATE-ALGORITHMS.md": "ok: 2 rules in 1 domain\n",
	} {
		t.Run(name, func(t *testing.T) { checkExamples(t, name, validated) })
	}
}

// checkExamples validates the rule files of a page, and runs its first command on them.
func checkExamples(t *testing.T, name, validated string) {
	page, err := os.ReadFile("../../docs/" + name)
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
	for command, want := range map[string]string{"validate --strict .": validated, session[1]: session[2]} {
		var out strings.Builder
		if err := run(strings.Fields(command), nil, &out); err != nil || out.String() != want {
			t.Errorf("cellgate %s: got %v and\n%s", command, err, &out)
		}
	}
}
