package policy

import (
	"strings"
	"testing"
)

func TestCosts(t *testing.T) {
	const file = `api minute 100/1m burst 20
api month 1000/month fail closed
api:pro month 5000/month
api:pro export 5/day
api:team minute 500/1m
tokens month 7/month
tokens:pro month 9/month
login tries 5/15m log ban 1h
search minute 60/1m sliding shadow
streams open 5 concurrent
`
	// An edit is pairs of a text and its replacement, parted by |.
	for edit, want := range map[string]string{
		"|": "",
		"1000/month|2000/month|5/15m|1/15m|burst 20|burst 5|ban 1h|ban 2h":         "",
		"api minute 100/1m burst 20\n||login|api minute 100/1m burst 20\nlogin":    "",
		"login|shop day 1/day\napi day 99/day\napi:new month unlimited/day\nlogin": "",
		"1000/month|5000/month|api:pro month 5000/month|":                          "",
		"100/1m burst 20|0/1m":          "the limit api minute changes from 100/1m burst 20 to 0/1m, so it refuses every call",
		"60/1m s|unlimited/1m s":        "",
		"login|login:pro a 1/1s\nlogin": "",

		"login tries 5/15m log ban 1h|":                       "the policy login is gone, so calls that name it get an error",
		"api:team minute 500/1m|":                             "the plan team is gone, so its customers get each policy's own limits",
		"tokens:pro month 9/month|":                           "the plan pro is gone from the policy tokens, so its customers get that policy's own limits",
		"api month|api monthly|api:pro month|api:pro monthly": "the limit api month is gone, so its usage, overrides and top-ups no longer apply",
		"api:pro month 5000/month|":                           "the limit api:pro month is gone, so the plan's customers get the policy's own 1000/month",
		"api:pro export 5/day|":                               "the limit api export is gone, so its usage, overrides and top-ups no longer apply",
		"api:pro export 5|api:team export 99":                 "the limit api:pro export is gone, and only some plans still have it",
		"api minute|api second":                               "the limit api minute is gone, and only some plans still have it",
		" ban 1h|":                                            "the limit login tries loses its ban",
		"login|login:pro tries 9/15m log\nlogin":              "the limit login:pro tries loses its ban",
		"fail closed|":                                        "the limit api month loses fail closed, so clients admit calls in an outage",
		"5000/month|5000/month fail open":                     "the limit api:pro month loses fail closed, so clients admit calls in an outage",
		"burst 20|burst 20 shadow":                            "the limit api minute becomes a shadow limit, so it refuses nobody",
		"500/1m|unlimited/1m":                                 "the limit api:team minute becomes unlimited, so it refuses nobody",

		"5 concurrent|2 concurrent lease 5s": "",
		"5 concurrent|unlimited concurrent":  "the limit streams open becomes unlimited, so it refuses nobody",
		"5 concurrent|5/1m":                  "the policy streams no longer limits requests in flight",
		"5/15m log|5 concurrent":             "the policy login now limits requests in flight, so CL.CHECK and cellgate get an error",

		"100/1m|200/1m":                     "",
		"9/month|9/month@Asia/Tokyo":        "",
		"7/month|7/month:1":                 "",
		"7/month|84/year":                   "",
		"500/1m|500/1m window":              "the limit api:team minute changes from 500/1m to 500/1m window, so it starts a new count",
		"7/month|7/30d":                     "the limit tokens month changes from 7/month to 7/30d, so it starts a new count, and its top-ups no longer apply",
		"login|api:team month 9/day\nlogin": "the limit api:team month changes from 1000/month to 9/day, so it starts a new count, and its top-ups no longer apply",
		"5000/month|unlimited/day": "the limit api:pro month becomes unlimited, so it refuses nobody\n" +
			"the limit api:pro month changes from 5000/month to unlimited/day, so it starts a new count, and its top-ups no longer apply",
	} {
		edited := strings.NewReplacer(strings.Split(edit, "|")...).Replace(file)
		if got := strings.Join(Costs(mustParse(t, file), mustParse(t, edited)), "\n"); got != want {
			t.Errorf("%q costs:\n%s\nwant:\n%s", edit, got, want)
		}
	}
	if got := Costs(new(Set), mustParse(t, file)); got != nil {
		t.Errorf("the first file costs %q", got)
	}
}
