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
	s, err := New(path, shard.New(1).ForPolicies(), log, func() int64 { return 0 })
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

func TestOnlyARequestRemoves(t *testing.T) {
	const whole = "api month 5/month\napi:pro month 9/month\n"
	const mistyped = "api month 6/month\napi:por month 9/month\n"
	path := filepath.Join(t.TempDir(), "policies.conf")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	many := whole
	for i := range maxNamedRemovals + 1 {
		many += fmt.Sprintf("p%d l 1/1m\n", i)
	}
	write(whole)
	log, logged := unittest.Log(t)
	s, err := New(path, shard.New(1).ForPolicies(), log, func() int64 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		content        string
		cause          trigger
		inUse, removes string
	}{
		{mistyped, onChange, whole, "the plan api:pro."},
		{mistyped, onChange, whole, "the plan api:pro."}, // writing it again confirms nothing
		{"api month", onChange, whole, ""},
		{mistyped, onChange, whole, "the plan api:pro."},
		{whole, onChange, whole, ""},
		{many, onChange, many, ""},
		{whole, onChange, many, "the policy p9 and 1 more."},
		{whole, onRequest, whole, ""},
	} {
		before := len(logged())
		write(step.content)
		_ = s.reload(step.cause) // the status tells the outcome
		if got := strings.Join(s.current.Load().Lines, "\n") + "\n"; got != step.inUse {
			t.Errorf("step %d: in use is %q, want %q", i, got, step.inUse)
		}
		if got, want := s.Status().LoadFailed, step.content != step.inUse; got != want {
			t.Errorf("step %d: LoadFailed is %t, want %t", i, got, want)
		}
		problems := s.Problems()
		if (problems != nil) != (step.removes != "") || !strings.Contains(fmt.Sprint(problems), step.removes) {
			t.Errorf("step %d: the problems are %v, want one only for %q", i, problems, step.removes)
		}
		if got := logged()[before:]; !strings.Contains(got, step.removes) {
			t.Errorf("step %d: logged %q, want %q", i, got, step.removes)
		}
	}
}
