package policy

import (
	"strings"
	"testing"
)

// No other warning may hide that a plan drops a ban, or push it out of the server log.
func TestPlanThatDropsABan(t *testing.T) {
	const start = "api:pro extra 1/1m\napi rounded 600M/1s\nlogin tries 5/15m log ban 1h\nlogin:pro tries "
	const dropped = "f:4: the plan pro has no ban, unlike the limit that it replaces"
	const withRemedy = dropped + ": to keep it, add ban 1h to this line"
	for rule, want := range map[string]string{
		"9/15m log":         withRemedy,
		"9/15m":             withRemedy,
		"9/1h log":          withRemedy,
		"9/day":             withRemedy,
		"0/15m log":         withRemedy,
		"unlimited/15m log": withRemedy,
		"9/15m log shadow":  dropped,
	} {
		if got := mustParse(t, start+rule+"\n").Warnings; got[0] != want {
			t.Errorf("%s: got the warnings %q, want first %q", rule, got, want)
		}
	}
	if got := strings.Join(mustParse(t, start+"9/day ban 5m\n").Warnings, "\n"); strings.Contains(got, "ban") {
		t.Errorf("a plan with a ban of its own: got %q", got)
	}
}
