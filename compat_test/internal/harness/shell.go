package harness

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A Shell runs commands as a user types them, in the root of the repository.
type Shell struct {
	T           *testing.T
	Environment []string
}

// With returns a shell that has further variables, each as NAME=value.
func (s Shell) With(variables ...string) Shell {
	return Shell{s.T, slices.Concat(s.Environment, variables)}
}

// Try returns the standard output, and an error that has both outputs.
func (s Shell) Try(script string) (string, error) {
	var complaint strings.Builder
	command := testenv.Command("sh", "-ec", script)
	command.Dir, command.Env, command.Stderr = "../..", s.Environment, &complaint
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &complaint)
	}
	return strings.TrimSpace(string(out)), err
}

// Run is Try for a script that must succeed.
func (s Shell) Run(script string) string {
	s.T.Helper()
	out, err := s.Try(script)
	if err != nil {
		s.T.Fatal(err)
	}
	return out
}

// Want requires that a script succeeds and prints a text.
func (s Shell) Want(script, want string) {
	s.T.Helper()
	if got := s.Run(script); got != want {
		s.T.Errorf("%s\nprints %q, want %q", script, got, want)
	}
}

// WantRefused requires that a script fails for a reason, and returns the whole complaint.
func (s Shell) WantRefused(script, reason string) string {
	s.T.Helper()
	_, err := s.Try(script)
	if err == nil || !strings.Contains(err.Error(), reason) {
		s.T.Fatalf("want %q from %s, got %v", reason, script, err)
	}
	return err.Error()
}

// IndentedBlock returns one of the indented blocks of commands in a text, counted from 0.
func IndentedBlock(t *testing.T, text string, block int) string {
	t.Helper()
	blocks := regexp.MustCompile(`\n((?:\n {4}.*)+)`).FindAllStringSubmatch(text, -1)
	if block >= len(blocks) {
		t.Fatalf("only %d blocks of commands are in:\n%s", len(blocks), text)
	}
	return strings.TrimSpace(blocks[block][1])
}
