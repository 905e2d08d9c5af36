package harness

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A SyncRun is a way to run cellserver sync.
type SyncRun struct {
	URL, Password string
	Flags         []string
}

// With returns the same run with other flags.
func (r SyncRun) With(flags ...string) SyncRun {
	r.Flags = flags
	return r
}

// Want syncs a file, and checks the exit code and that the output has each of the texts.
func (r SyncRun) Want(t *testing.T, file string, code int, texts ...string) (output string) {
	t.Helper()
	command := testenv.Command(Binary(t, false), append([]string{"sync", "--url", r.URL, "-"}, r.Flags...)...)
	command.Env, command.Stdin = append(os.Environ(), "REDISCLI_AUTH="+r.Password), strings.NewReader(file)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(out), text) }) {
		t.Fatalf("%v:\n%swant code %d and %q", err, out, code, texts)
	}
	return string(out)
}

// ManyCustomers returns a file for cellserver sync with n customers on one plan.
func ManyCustomers(n int, plan string) string {
	var file strings.Builder
	file.WriteString("id,plan,cycle\n")
	for i := range n {
		fmt.Fprintf(&file, "customer-%d,%s,%d\n", i, plan, 1+i%31)
	}
	return file.String()
}
