package deploy_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestExamplesHaveNoKnownPassword: who copies an example gets a password of their own, or a server that
// does not start.
func TestExamplesHaveNoKnownPassword(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile(`(?m)^#? {4,}.*(echo \w+ >.*password|(PASSWORD|REDISCLI_AUTH)=[\w'.]|--requirepass \w|docker run.* -p \d+:).*`)
	directive := regexp.MustCompile(`(?m)^ *(requirepass [^"]|user \w+ on >).*`)
	directives := 0
	for _, pattern := range []string{"README.md", "Dockerfile", "docs/*/*.md", "deploy/*.*", "deploy/archive/*"} {
		files, _ := filepath.Glob("../../" + pattern) // the patterns are valid
		for _, file := range files {
			text := harness.ReadText(t, file)
			for _, line := range command.FindAllString(text, -1) {
				if !strings.Contains(line, " envoy ") { // a client
					t.Errorf("%s sets a known password, or publishes a port to all: %s", file, line)
				}
			}
			for _, line := range directive.FindAllString(text, -1) {
				directives++
				path := filepath.Join(t.TempDir(), "cellserver.conf")
				harness.WriteText(t, path, line+"\n")
				output, err := testenv.Command(harness.Binary(t, false), "check", "--config", path).CombinedOutput()
				if err == nil || !strings.Contains(string(output), "line 1") {
					t.Errorf("%s has %q, and the server does not refuse that line: %s", file, line, output)
				}
			}
		}
	}
	if directives == 0 {
		t.Error("no example sets a password")
	}
}
