package process_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestHelp lists the commands and the directives, but not those that are for benchmarks alone.
func TestHelp(t *testing.T) {
	t.Parallel()
	_, help, _ := harness.ExitCode(t, "--help")
	for _, listed := range []string{"check", "sync", "restore", "ping", "completion", "help", "redis-cli -p 7379 CL.THROTTLE", "--port", "--bind", "--shards", "--maxclients", "--unixsocket", "help, --help", "version, --version"} {
		if !regexp.MustCompile(`(?m)^  ` + listed + `\b`).MatchString(help) {
			t.Errorf("%s is missing from:\n%s", listed, help)
		}
	}
	for _, hidden := range []string{"constant-reply", "--io ", "the log "} {
		if strings.Contains(help, hidden) {
			t.Errorf("%s is shown", hidden)
		}
	}
}

// TestManualPage: the manual page has every line of --help, and groff finds no fault in it.
func TestManualPage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	_, page, _ := harness.ExitCode(t, "man")
	command := testenv.Command(realredis.Tool(t, "groff"), "-man", "-ww", "-Tascii", "-P-cbou", "-rLL=250n")
	command.Stdin = strings.NewReader(page)
	var warnings strings.Builder
	command.Stderr = &warnings
	shown, err := command.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("%v: %s", err, warnings.String())
	}
	_, help, _ := harness.ExitCode(t, "--help")
	text := strings.Join(strings.Fields(string(shown)), " ")
	for line := range strings.Lines(help) {
		if words := strings.Fields(line); strings.HasPrefix(line, "  ") && line[2] != ' ' && !strings.Contains(text, strings.Join(words, " ")) {
			t.Errorf("no %q in\n%s", words, shown)
		}
	}
}

// TestCompletion: each shell offers commands, directives and values.
func TestCompletion(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	shells := map[string]func(script, line string) *exec.Cmd{
		"bash": func(script, line string) *exec.Cmd {
			return testenv.Command("bash", "-c", `source "$0"; COMP_WORDS=($1); [[ $1 == *' ' ]] && COMP_WORDS+=(''); COMP_CWORD=$((${#COMP_WORDS[@]}-1)); _cellserver; echo "${COMPREPLY[@]}"`, script, line)
		},
		"fish": func(script, line string) *exec.Cmd {
			return testenv.Command("fish", "--no-config", "-c", "source $argv[1]; complete --do-complete=$argv[2] | string split -f1 \\t", script, line)
		},
	}
	for shell, complete := range shells {
		realredis.Tool(t, shell)
		_, script, _ := harness.ExitCode(t, "completion", shell)
		path := filepath.Join(t.TempDir(), "completion")
		if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		for line, want := range map[string][]string{
			"cellserver ch":                      {"check"},
			"cellserver sync --dr":               {"--dry-run"},
			"cellserver restore --ur":            {"--url"},
			"cellserver check --aga":             {"--against"},
			"cellserver --maxmemory-p":           {"--maxmemory-policy"},
			"cellserver --appendonly ":           {"yes", "no"},
			"cellserver --port 1 --appendfsync ": {"everysec", "always", "no"},
		} {
			command := complete(path, line)
			command.Dir = t.TempDir() // a shell offers the names of files too
			out, err := command.CombinedOutput()
			got := strings.Fields(string(out))
			slices.Sort(got)
			slices.Sort(want)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, %q: %q, %v", shell, line, out, err)
			}
		}
	}
}
