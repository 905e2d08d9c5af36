package plansync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy"
)

// assigned reads words such as plan=pro, in which ~ for = makes the assignment temporary. Overrides and
// top-ups are of q n.
func assigned(words string) (all []assignment) {
	for word := range strings.FieldsSeq(words) {
		kind, value, _ := strings.Cut(strings.Replace(word, "~", "=", 1), "=")
		all = append(all, assignment{kind: kind, policy: "q", limit: "n", value: value, isTemporary: strings.Contains(word, "~"), isActive: true})
	}
	return all
}

func TestCosts(t *testing.T) {
	file, err := policy.Parse("test", `q n 3000/month
q:pro n 9000/month
q:daily n 100/day
q:small n 99/day
q:yearly n 36000/year
q:open n unlimited/month
q:soft n 1/month shadow
q:zero n 0/month
q:capped m 5/1m
b n 10/1s burst 20
b:fast n 20/1s burst 20
b:even n 10/1s burst 5
c n 5 concurrent
c:wide n 6 concurrent
`)
	if err != nil {
		t.Fatal(err)
	}
	e := estimator{file: file, known: map[string][]cost{}}
	for _, c := range []struct{ before, after, want string }{
		{"", "plan=pro", ""},
		{"plan=pro", "", "downgrade q n"},
		{"", "plan=daily", ""},
		{"", "plan=small", "downgrade q n"},
		{"", "plan=yearly", ""},
		{"plan=yearly", "", ""},
		{"", "plan=zero", "downgrade q n"},
		{"", "plan=open", ""},
		{"plan=open", "plan=pro", "downgrade q n"},
		{"", "plan=soft", ""},
		{"plan=soft", "", "downgrade q n"},
		{"", "plan=capped", "downgrade q m"},
		{"plan=capped", "", ""},
		{"", "plan=fast", ""},
		{"", "plan=even", "downgrade b n"},
		{"plan=wide", "", "downgrade c n"},
		{"plan=gone", "", ""},
		{"cycle=15", "cycle=16", ""},
		{"cycle=15", "", "downgrade billing day"},
		{"plan=pro limit=7/month:3", "limit=7/month:3 cycle=9", ""},
		{"plan=pro limit~7/month:3", "limit~7/month:3 cycle=9", "downgrade q n"},
		{"plan=pro plan~pro", "plan=small plan~pro", "downgrade q n"},
		{"extra~5", "extra~5 plan=daily", "suspended top-up q n"},
		{"extra~5", "extra~5 plan=yearly", ""},
		{"extra~5", "extra~5 cycle=9", ""},
		{"extra~5", "extra~5 plan=open", ""},
		{"extra~5 plan=pro", "extra~5", "downgrade q n"},
		{"extra~5 plan~pro", "extra~5 plan~pro plan=daily", ""},
	} {
		var got []string
		for _, cost := range e.costs(assigned(c.before), assigned(c.after)) {
			got = append(got, costNames[cost.kind].one+" "+cost.limit)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("from %q to %q: %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

func TestChangesForARow(t *testing.T) {
	for _, c := range []struct{ file, has, want, warning string }{
		{"id,plan\na,\n", "plan~pro", "", ""},
		{"id,plan\na,pro\n", "plan~pro", "", warnStaysTemporary},
		{"id,plan\na,team\n", "plan~team plan=pro", "", warnStaysTemporary},
		{"id,plan\na,pro\n", "plan~pro plan=pro", "", ""},
		{"id,plan\na,pro\n", "plan~team", "plan >pro", ""},

		{"id,plan in force\na,team\n", "plan~team plan=pro", "", ""},
		{"id,plan in force\na,team\n", "plan~team", "", ""},
		{"id,plan in force\na,pro\n", "plan=pro", "", ""},
		{"id,plan in force\na,team\n", "plan=pro", "plan pro>team", warnPlanInForce},
		{"id,plan in force\na,\n", "plan=pro", "plan pro>", ""},

		{"id,cycle\na,2026-02-28\n", "cycle=31", "", ""},
		{"id,cycle\na,2026-02-28\n", "cycle=28", "", ""},
		{"id,cycle\na,2026-04-30@Asia/Tokyo\n", "cycle=31@UTC", "cycle 31@UTC>31@Asia/Tokyo", ""},
		{"id,cycle\na,2026-02-28T18:30Z\n", "cycle=31T18:30@UTC", "", ""},
		{"id,cycle\na,2026-02-28T18:30Z\n", "cycle=31", "cycle 31>31T18:30@UTC", ""},
		{"id,cycle\na,2026-02-28T18:30Z\n", "cycle=28", "cycle 28>28T18:30@UTC", ""},
		{"id,cycle\na,2026-04-30\n", "cycle=29", "cycle 29>30", warnShortMonth},
		{"id,cycle\na,2026-02-28\n", "", "cycle >28", warnShortMonth},
		{"id,cycle\na,2026-03-28\n", "cycle=31", "cycle 31>28", ""},
		{"id,cycle\na,28\n", "cycle=31", "cycle 31>28", ""},
	} {
		table, err := tableOf(c.file, nil)
		if err != nil {
			t.Fatal(err)
		}
		l, err := table.customers([]string{"pro", "team"}, newGuard(nil))
		if err != nil {
			t.Fatal(err)
		}
		changes, warnings := l.changesFor(l.at(0), assigned(c.has))
		got := ""
		for _, change := range changes {
			got += fmt.Sprintf("%s %s>%s", change.kind, change.from, change.to)
		}
		if got != c.want || strings.Join(warnings, "") != c.warning {
			t.Errorf("%q for %q: %q, %q, want %q, %q", c.file, c.has, got, warnings, c.want, c.warning)
		}
	}
}

func TestExtentOfASync(t *testing.T) {
	for _, c := range []struct {
		maxChanges        *int
		total, downgrades int
		want              string
	}{
		{nil, 10, 10, "<nil>"},
		{nil, 11, 11, "11 of the 11 customers would be downgraded, which is more than 10%: if the file is right, add --max-changes 11"},
		{nil, 110, 11, "<nil>"},
		{nil, 109, 11, "add --max-changes 109"},
		{new(109), 109, 109, "<nil>"},
		{new(108), 109, 0, "allows 108"},
	} {
		if err := (Sync{MaxChanges: c.maxChanges}).checkExtent(c.total, c.total, c.downgrades); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%d changes with %d downgrades: got %v, want %s", c.total, c.downgrades, err, c.want)
		}
	}
}
