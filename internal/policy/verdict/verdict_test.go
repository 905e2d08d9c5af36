package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

var noon = ForTerminal(time.Date(2026, time.January, 5, 12, 0, 0, 0, time.UTC))

func TestBlockLastsUntilTheLastEnd(t *testing.T) {
	const hour = 3600_000
	for _, row := range []struct {
		ends []int64 // 0: it has none
		want string
	}{
		{[]int64{3 * hour}, "until Mon 5 Jan, 15:00 UTC (3 hours from now)"},
		{[]int64{3 * hour, 5 * hour}, "until Mon 5 Jan, 17:00 UTC (5 hours from now)"},
		{[]int64{5 * hour, 3 * hour}, "until Mon 5 Jan, 17:00 UTC (5 hours from now)"},
		{[]int64{400 * 24 * hour}, "until Tue 9 Feb 2027, 12:00 UTC (400 days from now)"},
		{[]int64{3 * hour, 0}, "until someone unblocks this caller"},
		{[]int64{0, 3 * hour}, "until someone unblocks this caller"},
	} {
		c := Caller{Blocked: 1, Policies: []Policy{{Name: "api"}}, Assignments: []Assignment{{Kind: "plan", EndsInMillis: 9000 * hour * 2}}}
		for _, end := range row.ends {
			c.Assignments = append(c.Assignments, Assignment{Kind: "block", EndsInMillis: end})
		}
		c.Judge(noon)
		if want := "Every call through a policy is refused " + row.want + "."; c.NextCall != Refused || !slices.Equal(c.Reasons, []string{want}) {
			t.Errorf("blocks that end in %v ms give %+v, want %q", row.ends, c.Verdict, want)
		}
	}
}

func TestFindRefusals(t *testing.T) {
	c := Caller{Policies: []Policy{{Name: "api"}}}
	own := []describe.RankedKey{{Customer: "acme", Reason: "limit", Limit: "api month"}, {Customer: "acme", Reason: "block"}}
	c.FindRefusals("acme", append([]describe.RankedKey{
		{Name: "acme"},
		{Customer: "acme2", Reason: "limit", Limit: "api month"},
		{Customer: "acme", Reason: "shadow", Limit: "api day"},
		{Customer: "acme", Reason: "limit", Limit: "login tries"},
	}, own...))
	if !slices.Equal(c.Refusals, own) {
		t.Errorf("got %+v, want %+v", c.Refusals, own)
	}
}
