package web

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
)

func TestPreviewShowsTheCountThatReturns(t *testing.T) {
	set, err := policy.Parse("test", "api quota 500/day\napi:pro quota 10000/month\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct{ day, month, want int64 }{{5, 9000, 9000}, {400, 30, 400}, {0, 30, 30}} {
		before := readCustomer(set, object{}, time.Unix(2, 0), func(l *policy.Limit) int64 {
			return map[string]int64{"": row.day, "pro": row.month}[l.Plan]
		})
		upgrade := []string{"CL.ASSIGN", "PLAN", "pro"}
		answer, err := previewChange(before, previewRequest{Commands: [][]string{upgrade}})
		if err != nil || answer.Usage[0].Used != row.want {
			t.Errorf("%+v: %+v, %v", row, answer.Usage, err)
		}
	}
}

func TestPreviewNamesTheLimitsThatChange(t *testing.T) {
	set, err := policy.Parse("test", `api minute 100/1m
api month 10000/month
api:pro minute 1000/1m
api:pro month unlimited/month
api:daily month 500/day
reports month 5/month:1
`)
	if err != nil {
		t.Fatal(err)
	}
	commands := func(lines string) (all [][]string) {
		for line := range strings.SplitSeq(lines, ";") {
			if words := strings.Fields(line); len(words) > 0 {
				all = append(all, append([]string{"CL." + words[0]}, words[1:]...))
			}
		}
		return all
	}
	for _, row := range []struct{ before, callPlan, change, want string }{
		{"", "", "ASSIGN PLAN pro", "api minute, api month"},
		{"", "pro", "ASSIGN PLAN pro", ""},
		{"ASSIGN PLAN daily", "", "UNASSIGN PLAN", "api month"},
		{"ASSIGN PLAN pro EXAT 9", "", "ASSIGN PLAN daily", ""},
		{"ASSIGN PLAN pro EXAT 9", "", "ASSIGN PLAN daily; ASSIGN PLAN daily EXAT 1", "api minute, api month"},
		{"ASSIGN PLAN pro EXAT 9; ASSIGN PLAN pro", "", "ASSIGN PLAN pro EXAT 1", ""},
		{"ASSIGN LIMIT api minute 5/1m", "", "ASSIGN PLAN pro", "api month"},
		{"", "", "ASSIGN CYCLE 15", "api month"},
		{"", "", "ASSIGN CYCLE 1", ""},
		{"ASSIGN CYCLE 15", "", "ASSIGN CYCLE 15@Europe/Berlin", "api month"},
		{"ASSIGN CYCLE 15", "", "UNASSIGN CYCLE", "api month"},
		{"ASSIGN LIMIT api month 9/month:15", "", "UNASSIGN LIMIT api month", "api month"},
		{"ASSIGN CYCLE 15; ASSIGN LIMIT api month 9/month:15", "", "UNASSIGN LIMIT api month", "api month"},
		{"ASSIGN LIMIT api month 9/month", "", "ASSIGN CYCLE 15", "api month"},
		{"", "", "ASSIGN LIMIT api minute 200/min EXAT 9", "api minute"},
		{"", "", "ASSIGN LIMIT api minute 1000/1M EXAT 9", "an M may mean a minute or a month: write 1000/1m or 1000/month"},
		{"", "", "ASSIGN CYCLE 32", "invalid billing day: want a day from 1 to 31, and perhaps a time and a time zone, as in 15, 15T18:30 or 15T18:30:07@Europe/Berlin"},
		{"ASSIGN CYCLE 15", "", "ASSIGN CYCLE 15@Etc/UTC", "api month"},
		{"", "", "ASSIGN PLAN pro EX 9", errPreview.Error()},
		{"", "", "ASSIGN EXTRA api month 5", errPreview.Error()},
		{"", "", "ASSIGN", errPreview.Error()},
		{"", "", "ASSIGN LIMIT api", errPreview.Error()},
		{"", "", "RESET PLAN pro", errPreview.Error()},
	} {
		before := readCustomer(set, object{}, time.Unix(2, 0), func(*policy.Limit) int64 { return 0 })
		for _, words := range commands(row.before) {
			if before, err = before.with(words, new(previewAnswer)); err != nil {
				t.Fatal(err)
			}
		}
		answer, err := previewChange(before, previewRequest{CallPlan: row.callPlan, Commands: commands(row.change)})
		var names []string
		for _, each := range answer.Usage {
			names = append(names, each.Name)
		}
		if err != nil {
			names = []string{err.Error()}
		}
		if got := strings.Join(names, ", "); got != row.want {
			t.Errorf("%+v: %s", row, got)
		}
	}
}
