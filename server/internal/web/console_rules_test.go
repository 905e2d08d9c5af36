package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/notation"
)

func TestRulesInWordsAndTheirRaises(t *testing.T) {
	for _, row := range []struct{ rule, words, raises string }{
		{"100/1m burst 20", "100 per minute (20 at once)", "200/1m burst 40, 500/1m burst 100, 1000/1m burst 200"},
		{"3/500ms", "3 per 500 milliseconds", "6/500ms, 15/500ms, 30/500ms"},
		{"5000/2h window", "5,000 per 2 hours", "10000/2h window, 25000/2h window, 50000/2h window"},
		{"60/1d sliding", "60 in any day", "120/1d sliding, 300/1d sliding, 600/1d sliding"},
		{"200/15m log", "200 in any 15 minutes", "400/15m log, 1000/15m log"},
		{"501/1s log", "501 in any second", ""},
		{"500000000000000/year", "500,000,000,000,000 per year", "1000000000000000/year"},
		{"1001/month:15@Europe/Berlin", "1,001 per month from day 15 (Europe/Berlin)",
			"2002/month:15@Europe/Berlin, 5005/month:15@Europe/Berlin, 10010/month:15@Europe/Berlin"},
	} {
		rule, err := notation.Parse(row.rule)
		if err != nil {
			t.Fatal(err)
		}
		var raises []string
		for _, r := range raisesOf(rule) {
			raises = append(raises, r.Rule)
		}
		if words, got := ruleInWords(rule), strings.Join(raises, ", "); words != row.words || got != row.raises {
			t.Errorf("%s is %q, with the raises %q", row.rule, words, got)
		}
	}
}

func TestInspectArguments(t *testing.T) {
	for limit, want := range map[string]string{
		"3/1m":                     "[2 3 60] 3 per minute",
		" 100/Minute\tBURST 20 ":   "[19 100 60] 100 per minute (20 at once)",
		"10/1500ms":                "[9 20 3] 10 per 1500 milliseconds",
		"5/15m log":                "[LOG 5 900] 5 in any 15 minutes",
		"5/1h window":              "[WINDOW 5 3600] 5 per hour",
		"9/month:15@europe/berlin": "[WINDOW 9 MONTH:15@Europe/Berlin] 9 per month from day 15 (Europe/Berlin)",
		"15 30 60":                 "[15 30 60] 15 30 60",
		"2 3 1m":                   "[2 3 60] 2 3 60",
		"window 9 month":           "[window 9 month] window 9 month",
		"Permits 5":                "[Permits 5] Permits 5",
		"1m":                       "a rule begins with a count and a period, such as 100/1m or 10000/month",
		"3/1m burst":               "burst needs a number",
	} {
		arguments, understood, err := inspectArguments(limit)
		got := fmt.Sprint(arguments, " ", understood)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %s, want %s", limit, got, want)
		}
	}
}
