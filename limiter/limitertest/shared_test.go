package limitertest

import (
	"cmp"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// The Python and Node packages pass the same cases.
func TestSharedCases(t *testing.T) {
	var cases struct {
		PolicyFile []string `json:"policy_file"`
		Time       []struct {
			AdvanceMs int64 `json:"advance_ms"`
			Policy    string
			Allowed   []bool
		}
		Stopped []struct {
			AdvanceMs      int64 `json:"advance_ms"`
			Policy         string
			Calls, Allowed int
		}
		Rejected []struct{ Command, Text string }
	}
	data, err := os.ReadFile("../../clients/testdata/helpers.json")
	if err = cmp.Or(err, json.Unmarshal(data, &cases)); err != nil || len(cases.Time) == 0 || len(cases.Rejected) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	file := writePolicies(t, strings.Join(cases.PolicyFile, "\n")+"\n")
	s := Start(t, file)
	for _, step := range cases.Time {
		s.Advance(time.Duration(step.AdvanceMs) * time.Millisecond)
		for i, want := range step.Allowed {
			if d := s.Limiter.Decide(t.Context(), "alice", limiter.Policy{Name: step.Policy}); d.Allowed != want {
				t.Errorf("%+v: call %d is %+v", step, i, d)
			}
		}
	}
	s.StopClock()
	for _, step := range cases.Stopped {
		s.Advance(time.Duration(step.AdvanceMs) * time.Millisecond)
		allowed := 0
		for range step.Calls {
			if s.Limiter.Decide(t.Context(), "alice", limiter.Policy{Name: step.Policy}).Allowed {
				allowed++
			}
		}
		if allowed != step.Allowed {
			t.Errorf("%+v: %d calls are allowed", step, allowed)
		}
	}
	for _, c := range cases.Rejected {
		t.Run(c.Command, func(t *testing.T) {
			test := &spy{TB: t}
			t.Cleanup(func() {
				if !strings.Contains(test.failures, c.Text) {
					t.Errorf("the test fails with %q, want %q", test.failures, c.Text)
				}
			})
			Start(test, file).send(strings.Fields(c.Command)...)
		})
	}
}
