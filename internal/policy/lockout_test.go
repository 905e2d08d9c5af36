package policy

import (
	"strings"
	"testing"
)

func TestCostsOfAnotherRule(t *testing.T) {
	const newPeriod = "its top-ups no longer apply"
	for edit, want := range map[string]string{
		"1000000/month|0/month":        "it refuses every call",
		"50000000/month|50/month":      "it allows a tenth or less",
		"1000M/month|100M/month":       "it allows a tenth or less",
		"1000M/month|100000001/month":  "",
		"0/month|1/month":              "",
		"0/month|0/month":              "",
		"unlimited/month|1000M/month":  "it refuses the callers who are over it",
		"unlimited/1m|0/1m":            "it refuses every call",
		"1000/month|0/month shadow":    "the limit p l becomes a shadow limit, so it refuses nobody",
		"9/1m log shadow|0/1m log":     "it refuses every call\nthe limit p l is no longer a shadow limit, so it refuses the callers who are over it",
		"9/day shadow|9/day":           "the limit p l is no longer a shadow limit, so it refuses the callers who are over it",
		"9/day shadow|unlimited/day":   "",
		"99/day shadow|1/day shadow":   "",
		"100/1m|100/1m burst 10":       "it allows a tenth or less at once",
		"100/1m|100/1m burst 11":       "",
		"100/1m burst 1000|100/1m":     "it allows a tenth or less at once",
		"100/1m|100/1h":                "it allows a tenth or less",
		"6000/1h|100/1m":               "",
		"50 concurrent|5 concurrent":   "it allows a tenth or less",
		"50 concurrent|6 concurrent":   "",
		"3000/month|11/day":            "it starts a new count, and " + newPeriod,
		"3000/month|10/day":            "it starts a new count, and " + newPeriod + ", and it allows a tenth or less",
		"9/day|9/1d window":            newPeriod,
		"9/1d window|9/day":            newPeriod,
		"9/1h window|9/1h":             "it starts a new count, and " + newPeriod,
		"9/1h window|9/2h log":         "",
		"9/day|9/day@Etc/UTC":          "",
		"9/day@Japan|9/day@Asia/Tokyo": "",

		"unlimited concurrent|999 concurrent": "it refuses the callers who are over it",
	} {
		before, after, _ := strings.Cut(edit, "|")
		got := strings.Join(Costs(mustParse(t, "p l "+before), mustParse(t, "p l "+after)), "\n")
		if strings.HasPrefix(got, "the limit p l changes from ") {
			_, got, _ = strings.Cut(got, ", so ")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", edit, got, want)
		}
	}
}

func TestCostsOfANewLimit(t *testing.T) {
	const file = `api minute 100/1m
tokens month 3M/month
tokens:pro month 30M/month
tokens:max month unlimited/month
tokens:team seats 5/1s
both minute unlimited/1m
both day 100/day
both month 1M/month
trial month 1M/month shadow
streams open 50 concurrent
`
	const ofMax = "the limit tokens:max new is new and is RULE, so it allows a tenth or less of the limit month, which was unlimited/month"
	const ofPro = "the limit tokens:pro new is new and is RULE, so it allows a tenth or less of the limit month, which was 30000000/month"
	for line, want := range map[string]string{
		"api new 10000/month":          "",
		"api new 1/1s":                 "",
		"api new 11/day":               "",
		"api new 0/day shadow":         "",
		"api:gold new 0/day":           "",
		"tokens new 100/1s":            "",
		"tokens:pro new 100001/day":    "",
		"both new 500/week":            "",
		"trial new 5/month":            "",
		"streams new 6 concurrent":     "",
		"api new 10/day":               "the limit api new is new and is RULE, so it allows a tenth or less of the limit minute, which was 100/1m",
		"api:pro new 1/6s":             "the limit api:pro new is new and is RULE, so it allows a tenth or less of the limit minute, which was 100/1m",
		"tokens new 0/day":             "the limit tokens new is new and is RULE, so it refuses every call",
		"tokens new 100000/day":        ofMax + "\n" + ofPro,
		"tokens:pro new 30000000/year": ofPro,
		"streams new 5 concurrent":     "the limit streams new is new and is RULE, so it allows a tenth or less of the limit open, which was 50 concurrent",
		"tokens new 50/month": "the limit tokens new is new and is RULE, so it allows a tenth or less of the limit month, which was 3000000/month\n" +
			ofMax + "\n" + ofPro,
	} {
		_, rule, _ := strings.Cut(line, " new ")
		got := strings.Join(Costs(mustParse(t, file), mustParse(t, file+line)), "\n")
		if want = strings.ReplaceAll(want, "RULE", rule); got != want {
			t.Errorf("%s costs:\n%s\nwant:\n%s", line, got, want)
		}
	}
}
