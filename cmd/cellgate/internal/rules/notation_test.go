package rules

import (
	"fmt"
	"strings"
	"testing"
)

// descriptorWith returns a file whose one descriptor is on line 2.
func descriptorWith(rateLimit, extension string) string {
	fields := "key: k"
	if rateLimit != "" {
		fields += ", rate_limit: {" + rateLimit + "}"
	}
	if extension != "" {
		fields += ", metadata: {cellserver: {" + extension + "}}"
	}
	return "domain: d\ndescriptors: [{" + fields + "}]"
}

func TestNotationEqualsTheLongForm(t *testing.T) {
	same := func(short, long string) {
		t.Helper()
		var described [2]string
		for i, text := range []string{short, long} {
			set := compile(t, text)
			if err := set.UseCalendarMonths(); err != nil {
				t.Fatal(err)
			}
			for rule := range set.Rules() {
				described[i] += fmt.Sprintf("%+v %t %v %s", rule.Limits, rule.Unlimited, rule.Replaces, dump(set))
			}
		}
		if described[0] != described[1] || described[0] == "" {
			t.Errorf("%s:\n got %s\nwant %s", short, described[0], described[1])
		}
	}
	for _, c := range [][3]string{ // the rule, its count, and the rest of its long form
		{"100/1m burst 20", "100", "period: 1m, burst: 20"},
		{"100/1m", "100", "period: 1m, algorithm: gcra"},
		{"10r/s burst=5", "10", "period: 1s, burst: 5"},
		{"3/1500ms", "3", "period: 1.5s, burst: 3"},
		{"1.5k/1h30m window", "1500", "period: 90m"},
		{"7/30d window", "7", "period: month"},
		{"7/2w sliding", "7", "period: 14d, algorithm: sliding"},
		{"5/15m LOG", "5", "period: 15m, algorithm: log"},
		{"200 per day", "200", "calendar: day"},
		{"9/month:1@UTC", "9", "calendar: month"},
		{"9/month:15@europe/berlin", "9", "calendar: month:15, zone: Europe/Berlin"},
		{"0/1m", "0", "period: 1m, algorithm: gcra"},
		{"0/year", "0", "calendar: year"},
	} {
		rule, long := "rule: "+c[0], "unit: year, requests_per_unit: "+c[1]
		const (
			names    = ", name: n, replaces: [{name: o}]"
			settings = ", on_failure: closed, headroom: 0.1, limits: [{count: 4, period: 3h}, {count: 4, calendar: week}]"
			first    = "unit: second, requests_per_unit: 1"
		)
		same(descriptorWith(rule, ""), descriptorWith(long, c[2]))
		same(descriptorWith("", rule), descriptorWith(long, c[2]))
		same(descriptorWith(rule+names, settings[2:]), descriptorWith(long+names, c[2]+settings))
		same(descriptorWith(names[2:], rule+settings), descriptorWith(long+names, c[2]+settings))
		same(descriptorWith(first, "limits: [{"+rule+"}]"), descriptorWith(first, "limits: [{count: "+c[1]+", "+c[2]+"}]"))
		if c[1] != "0" {
			same(descriptorWith(rule, "policy: api"), descriptorWith(long, c[2]+", policy: api"))
		}
	}
	same(descriptorWith("rule: unlimited/1m", ""), descriptorWith("unlimited: true", ""))

	set := compile(t, descriptorWith("rule: 9/month@Asia/Tokyo", "limits: [{rule: 3/day}, {rule: 1/1s burst 2}]"))
	if got := endings(set); got != "w/month@Asia/Tokyo w/day 1/1s" {
		t.Errorf("got %s", got)
	}
}

func TestFaultsOfTheNotation(t *testing.T) {
	const whole = "rule states the whole limit, so remove "
	for _, c := range [][3]string{ // rate_limit, metadata.cellserver, and the start of the only fault
		{"rule: 5/1m, unit: minute", "", whole + "unit"},
		{"rule: 5/1m, requests_per_unit: 0", "", whole + "unit"},
		{"rule: 5/1m, unlimited: true", "", whole + "unit"},
		{"unit: minute, requests_per_unit: 5", "rule: 5/1m", whole + "unit"},
		{"rule: 5/1M", "", `rule "5/1M": an M may mean a minute or a month: write 5/1m or 5/month`},
		{"rule: 5/1m, burst: 2", "", `unknown key "burst"`},
		{"rule: 5/1m", "burst: 2", whole + "algorithm"},
		{"rule: 5/day", "zone: UTC", whole + "algorithm"},
		{"", "rule: 5/1m, period: 1h", whole + "algorithm"},
		{"rule: 5/1m", "limits: [{rule: 9/1h, count: 9}]", whole + "count"},
		{"rule: 5/1m", "limits: [{rule: 9/1h, algorithm: log}]", whole + "count"},
		{"rule: 5/1m", "rule: 5/1m", "rate_limit has a rule already"},
		{"rule: 5/1m", "limits: [{rule: 5/60s burst 2}]", "the rule has another limit"},
		{"unit: year, requests_per_unit: 1", "burst: 1000", "burst would take over 100 years to refill"},
		{"rule: 5/1m log", "lease: true", "lease would make a log inexact"},
		{"rule: 100", "", `rule "100": a rule begins with a count and a period: write 100/1m`},
		{"rule: ''", "", `rule "": a rule begins`},
		{"rule: 5/day@Mars/Base", "", `rule "5/day@Mars/Base": `},
		{"rule: [5/1m, 9/1h]", "", "rule must be one limit"},
		{"", "rule: unlimited/1m", `rule "unlimited/1m": only rate_limit can be unlimited`},
		{"rule: 5/1m", "limits: [{rule: unlimited/1h}]", `rule "unlimited/1h": only rate_limit`},
		{"rule: unlimited/1m", "lease: true", "metadata.cellserver needs"},
		{"rule: unlimited/1m", "policy: api", "a rule that is unlimited has no policy"},
	} {
		_, err := tryCompile(descriptorWith(c[0], c[1]))
		if err == nil || !strings.HasPrefix(err.Error(), "a.yaml:2: "+c[2]) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q:\n got %v", c, err)
		}
	}
}
