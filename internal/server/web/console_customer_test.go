package web

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/policy/verdict"
)

func TestVerdictForThePage(t *testing.T) {
	now, inUse := time.UnixMilli(1e12), []verdict.Policy{{Name: "api", Limits: []verdict.Limit{{Name: "day", Rule: "100/day", Limit: 100, Used: 1}}}}
	nearlyUsed := []verdict.Policy{{Name: "api", Limits: []verdict.Limit{{Name: "day", Rule: "100/day", Limit: 100, Used: 90, Remaining: 10}}}}
	const unranked = `["Recent refusals are not shown, because of a test."]`
	for _, row := range []struct {
		caller      verdict.Caller
		tone, lines string
	}{
		{verdict.Caller{}, "plain", `[["What is stored for this customer has no effect until it has a policy file again."]]`},
		{verdict.Caller{Policies: inUse}, "good", "[" + unranked + "]"},
		{verdict.Caller{Policies: []verdict.Policy{{Name: "api"}}}, "plain", unranked},
		{verdict.Caller{Policies: nearlyUsed}, "warn", "The limit “api day” is nearly used up."},
		{verdict.Caller{Policies: inUse, Exempt: 1}, "good", `[["Every call through a policy passes, and none is counted."]]`},
		{verdict.Caller{Policies: inUse, Blocked: 1, Assignments: []verdict.Assignment{{Kind: "block", EndsInMillis: 180_000}}},
			"bad", `[["Every call through a policy is refused until ",1000000180000," (3 minutes from now)."]]`},
	} {
		v := judge(&row.caller, "of a test", now)
		if lines, _ := json.Marshal(v.Lines); v.Tone != row.tone || !strings.Contains(string(lines), row.lines) {
			t.Errorf("%q has the tone %s and the lines %s, want %s and %s", v.Title, v.Tone, lines, row.tone, row.lines)
		}
	}
}
