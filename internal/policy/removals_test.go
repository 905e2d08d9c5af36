package policy

import (
	"strings"
	"testing"
)

const fileWithPlans = `api minute 100/1m
api month 1000/month
api:pro minute 900/1m
api:pro month 9000/month
tokens month 10/month
tokens:pro month 90/month
tokens:pro day 9/day
login tries 5/15m log ban 1h
`

func TestRemovals(t *testing.T) {
	old := mustParse(t, fileWithPlans)
	for _, row := range []struct{ from, to, want string }{
		{"100/1m", "1/1h window shadow", ""},
		{" ban 1h", "", ""},
		{"login", "shop day 1/day\napi:max day 1/day\nLOGIN", ""},
		{"login", "logon", "the policy login"},
		{"tokens", "token", "the policy tokens"},
		{"tokens:pro", "tokens:por", "the plan tokens:pro"},
		{":pro", ":team", "the plan api:pro, the plan tokens:pro"},
		{"api month", "api monthly", "the limit api month"},
		{"api:pro month", "api:por month", "the limit api:pro month"},
		{"api:pro month", "# api:pro month", "the limit api:pro month"},
		{"tokens:pro day", "tokens:pro daily", "the limit tokens:pro day"},
	} {
		next := mustParse(t, strings.ReplaceAll(fileWithPlans, row.from, row.to))
		if got := strings.Join(Removals(old, next), ", "); got != row.want {
			t.Errorf("%q in place of %q removes %q, want %q", row.to, row.from, got, row.want)
		}
	}
}

func TestFileThatIsCutOffRemovesSomething(t *testing.T) {
	old, lastLine := mustParse(t, fileWithPlans), strings.Index(fileWithPlans, "login")
	for length := range lastLine + 1 {
		if next, err := Parse("f", fileWithPlans[:length]); err == nil && Removals(old, next) == nil {
			t.Errorf("%q is valid, and removes nothing", fileWithPlans[:length])
		}
	}
}
