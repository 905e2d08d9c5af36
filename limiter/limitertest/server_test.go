package limitertest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func writePolicies(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "my policies.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const policies = "api day 2/1000d\napi:pro day 5/1000d\njobs open 1 concurrent\n"

func TestEachTestBeginsEmpty(t *testing.T) {
	file := writePolicies(t, policies)
	for range 3 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			s := Start(t, file)
			left := func(id string) int64 {
				return s.Limiter.Decide(t.Context(), id, limiter.Policy{Name: "api"}).Limits[0].Remaining
			}
			s.Do("CL.ASSIGN", "acme", "PLAN", "pro", "EX", 3600)
			if alice, acme := left("alice"), left("acme"); alice != 1 || acme != 4 {
				t.Errorf("alice has %d left, and acme %d", alice, acme)
			}
		})
	}
}

// A spy keeps the failures of a test.
type spy struct {
	testing.TB
	failures string
}

func (s *spy) Errorf(format string, args ...any) { s.failures += fmt.Sprintf(format, args...) }
func (s *spy) Fatalf(format string, args ...any) { s.Errorf(format, args...); runtime.Goexit() }

func TestMistakesFailTheTest(t *testing.T) {
	ctx, file, rule := t.Context(), writePolicies(t, policies), limiter.Limit{Name: "own", Count: 1, Period: time.Hour}
	mistyped := limiter.Policy{Name: "apii", Fallback: []limiter.Limit{rule}}
	decide := func(limits ...limiter.LimitOrPolicy) func(*Server) {
		return func(s *Server) { s.Limiter.Decide(ctx, "alice", limits...) }
	}
	for name, c := range map[string]struct {
		file string
		use  func(*Server)
		want string
	}{
		"no mistake": {file, decide(limiter.Policy{Name: "API", Plan: "Pro"}, rule), ""},
		"no file":    {"", decide(rule), ""},
		"a wait that ends early": {file, func(s *Server) {
			short, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			s.Limiter.Wait(short, rule)
			s.Limiter.Wait(short, rule)
		}, ""},
		"a policy":              {file, decide(mistyped, rule), "unknown policy 'apii'"},
		"a policy in a charge":  {file, func(s *Server) { s.Limiter.Charge(ctx, "alice", mistyped, 5) }, "unknown policy 'apii'"},
		"a plan":                {file, decide(limiter.Policy{Name: "api", Plan: "por"}), `unknown plan "por": the policy file has ["pro"]`},
		"another client's plan": {file, func(s *Server) { s.Do("CL.CHECK", "alice", "api:por", 1) }, "another client"},
		"places in a check":     {file, decide(limiter.Policy{Name: "jobs", OnFailure: limiter.FailOpen}), "requests in flight"},
		"an invalid limit":      {file, func(s *Server) { s.Limiter.Debit(ctx, limiter.Limit{Name: "empty"}) }, `"empty"`},
		"the name of a cost":    {file, func(s *Server) { s.Limiter.Reserve(ctx, "alice", rule).Add(5, "tokns") }, "tokns"},
		"a failure mode": {file, func(s *Server) {
			s.Do("CONFIG", "SET", "min-replicas-to-write", 1)
			decide(rule)(s)
		}, "NOREPLICAS"},
		"the application's own Limiter": {file, func(s *Server) {
			l, _ := limiter.New(limiter.Config{URL: s.URL + "/1", Timeout: 10 * time.Microsecond, Logger: slog.New(slog.DiscardHandler)})
			defer l.Close()
			l.Decide(ctx, "alice", mistyped)
		}, "unknown policy 'apii'"},
		"a command":      {file, func(s *Server) { s.Do("CL.ASSIGN", "acme", "PLAN", "por") }, "por"},
		"a faulty file":  {writePolicies(t, "api day 2/fortnight\n"), nil, "fortnight"},
		"a missing file": {"missing.conf", nil, "missing.conf"},
	} {
		test := &spy{}
		t.Run(name, func(t *testing.T) {
			test.TB = t
			var running sync.WaitGroup
			running.Go(func() { c.use(Start(test, c.file)) })
			running.Wait()
		})
		if test.TB != nil && (!strings.Contains(test.failures, c.want) || c.want == "" && test.failures != "") {
			t.Errorf("%s: the test fails with %q, want %q", name, test.failures, c.want)
		}
	}
}
