package kubernetes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A shell runs commands as a user types them, in the root of the repository.
type shell struct {
	t           *testing.T
	environment []string
}

func (s shell) with(variables ...string) shell {
	return shell{s.t, slices.Concat(s.environment, variables)}
}

// try returns the standard output, and an error that has both outputs.
func (s shell) try(script string) (string, error) {
	var complaint strings.Builder
	command := testenv.Command("sh", "-ec", script)
	command.Dir, command.Env, command.Stderr = "../..", s.environment, &complaint
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &complaint)
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

func (s shell) want(script, want string) {
	s.t.Helper()
	if got := s.run(script); got != want {
		s.t.Errorf("%s\nprints %q, want %q", script, got, want)
	}
}

// wantRefused returns the whole complaint.
func (s shell) wantRefused(script, reason string) string {
	s.t.Helper()
	_, err := s.try(script)
	if err == nil || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("want %q from %s, got %v", reason, script, err)
	}
	return err.Error()
}
