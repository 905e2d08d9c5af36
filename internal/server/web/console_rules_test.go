package web

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

func TestRulesInWordsAndDoubled(t *testing.T) {
	for _, row := range []struct{ rule, words, doubled string }{
		{"100/1m burst 20", "100 per minute (20 at once)", "200/1m burst 40"},
		{"3/500ms", "3 per 500 milliseconds", "6/500ms"},
		{"5000/2h window", "5,000 per 2 hours", "10000/2h window"},
		{"60/1d sliding", "about 60 per day", "120/1d sliding"},
		{"0/1m sliding", "0 per minute", "0/1m sliding"},
		{"unlimited/1m sliding", "unlimited per minute", "unlimited/1m sliding"},
		{"500/15m log", "500 in any 15 minutes", "1000/15m log"},
		{"501/1s log", "501 in any second", "501/1s log"},
		{"500000000000000/year", "500,000,000,000,000 per year", "1000000000000000/year"},
		{"1001/month:15@Europe/Berlin", "1,001 per month from day 15 (Europe/Berlin)", "2002/month:15@Europe/Berlin"},
		{"0/1m", "0 per minute", "0/1m"},
		{"unlimited/month", "unlimited per month", "unlimited/month"},
	} {
		rule, err := notation.Parse(row.rule)
		if err != nil {
			t.Fatal(err)
		}
		if words, got := describe.Rule(rule), doubled(rule); words != row.words || got != row.doubled {
			t.Errorf("%s is %q, and doubled %q", row.rule, words, got)
		}
	}
}

func TestInspectArguments(t *testing.T) {
	for limit, want := range map[string]string{
		"3/1m":                     "[2 3 60] 3 per minute",
		" 100/Minute\tBURST 20 ":   "[19 100 60] 100 per minute (20 at once)",
		"10/1500ms":                "[9 10000 1500] 10 per 1500 milliseconds",
		"5/15m log":                "[LOG 5 900] 5 in any 15 minutes",
		"5/1h window":              "[WINDOW 5 3600] 5 per hour",
		"9/month:15@europe/berlin": "[WINDOW 9 MONTH:15@Europe/Berlin] 9 per month from day 15 (Europe/Berlin)",
		"15 30 60":                 "[15 30 60] 15 30 60",
		"2 3 1m":                   "[2 3 60] 2 3 60",
		"window 9 month":           "[window 9 month] window 9 month",
		"Permits 5":                "[Permits 5] Permits 5",
		"1m":                       "a rule begins with a count and a period, such as 100/1m or 10000/month",
		"200 per day":              "[WINDOW 200 DAY] 200 per day",
		"600M/1s":                  "[599999999 600000000 1] 600,000,000 per second",
		"60 / min":                 "[59 60 60] 60 per minute",
		"10k/month":                "[WINDOW 10000 MONTH] 10,000 per month",
		"1000/1M":                  "an M may mean a minute or a month: write 1000/1m or 1000/month",
		"2 3 1M":                   `the period must be written as 1m for a minute or 30d for a month, since the M in "1M" may mean either`,
		"0/month":                  "only a policy has rules of 0 and unlimited: find the customer instead",
		"3/1m burst":               "burst needs a number",
	} {
		arguments, understood, err := describe.InspectArguments(limit)
		got := fmt.Sprint(arguments, " ", understood)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %s, want %s", limit, got, want)
		}
	}
}
