package policy

import (
	"strings"
	"testing"
)

func TestPlanThatEnforcesAShadowLimit(t *testing.T) {
	for rule, want := range map[string]bool{"9000/day": true, "9000/month": true, "9000/day shadow": false, "unlimited/day": false} {
		set, err := Parse("p", "api day 500/day shadow\napi:pro day "+rule+"\n")
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(set.Warnings, "\n"); strings.Contains(got, "p:2: the plan pro enforces the limit day") != want {
			t.Errorf("%s: %q", rule, got)
		}
	}
}
