package rules

import (
	"strings"
	"testing"
)

func TestLimitsThatCannotWork(t *testing.T) {
	const metadata = "    metadata: {cellserver: {algorithm: log}}"
	for _, c := range [][2]string{
		{withLimit("unit: day, requests_per_unit: 1001") + metadata, "5: log counts up to 1000 hits, not 1001; use algorithm: sliding"},
		{extended("limits: [{count: 1001, period: 1h, algorithm: log}]"), "4: log counts up to 1000 hits"},
		{extended("algorithm: log, burst: 5"), "4: log has no burst; gcra has"},
		{extended("lease: true, limits: [{count: 5, period: 1h, algorithm: log}]"), "4: lease would make a log inexact"},
		{extended("algorithm: log, period: 500ms"), "4: the period of a log must be a whole number of seconds"},
		{extended("algorithm: sliding, period: 1.5s"), "4: the period of a sliding limit must be a whole number of seconds"},
		{extended("algorithm: sliding, burst: 10"), "4: sliding has no burst; gcra has"},
		{extended("algorithm: sliding, calendar: day"), "4: calendar is for a window; give sliding a period"},
		{extended("algorithm: log, calendar: day"), "4: calendar is for a window; give log a period"},
		{extended("algorithm: gcra, calendar: day"), "4: calendar is for a window; give gcra a period"},
		{extended("burst: 5, calendar: day"), "4: a calendar period has no burst"},
		{extended("calendar: day, period: 1d"), "4: a limit has a period or a calendar, not both"},
		{extended("calendar: hour"), `4: calendar must be day, week, month, year or month:1 to month:31, not "hour"`},
		{extended("calendar: month:0"), "4: calendar must be"},
		{extended("calendar: month:32"), "4: calendar must be"},
		{extended("calendar: week:2"), "4: calendar must be"},
		{extended("calendar: month, limits: [{count: 1, calendar: month:1}]"), "4: the rule has another limit with"},
		{extended("calendar: true"), "4: calendar must be"},
		{extended("calendar: day@Asia/Tokyo"), `4: calendar must be day, week, month, year or month:1 to month:31, not "day@Asia/Tokyo"; zone sets`},
		{extended("zone: Asia/Tokyo"), "4: zone needs a calendar beside it"},
		{extended("calendar: day, limits: [{count: 1, period: 1d, zone: UTC}]"), "4: zone needs a calendar beside it"},
		{extended("calendar: day, zone: Europe/Atlantis"), `4: zone must be an IANA name such as Europe/Berlin, not "Europe/Atlantis"`},
		{extended("calendar: day, zone: Local"), "4: zone must be"},
		{extended("calendar: day, zone: '+02:00'"), "4: zone must be"},
		{extended("calendar: day, limits: [{count: 1, calendar: DAY, zone: UTC}]"), "4: the rule has another limit with"},
		{extended("algorithm: log, limits: [{count: 1, period: 60s, algorithm: log}]"), "4: the rule has another limit with"},
		{inRule("metadata:\n      cellserver:\n        limits:\n          - {count: 1, calendar: day}\n" +
			"          - {count: 1, calendar: week, zone: Berlin}"), "8: zone must be"},
	} {
		_, err := tryCompile(c[0])
		if err == nil || !strings.HasPrefix(err.Error(), "a.yaml:"+c[1]) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q:\n got %v\nwant only a.yaml:%s", c[0], err, c[1])
		}
	}
	compile(t, withLimit("unit: day, requests_per_unit: 1000")+metadata)
}

// endings returns how the stored keys of the limits of a file's one rule end.
func endings(set *Set) string {
	var all []string
	for rule := range set.Rules() {
		for i := range rule.Limits {
			all = append(all, strings.TrimPrefix(string(AppendKey(nil, "d", nil, rule, &rule.Limits[i])), "{d}:"))
		}
	}
	return strings.Join(all, " ")
}

func TestKeysAndDumpOfEachShape(t *testing.T) {
	for _, c := range []struct{ fields, endings, unit, limits string }{
		{"algorithm: Sliding", "s/1m", "MINUTE", "10 per 1m, sliding"},
		{"algorithm: log, period: 2h", "l/2h", "HOUR", "10 per 2h, log"},
		{"calendar: Month", "w/month", "MONTH", "10 per calendar month, window"},
		{"calendar: month:1", "w/month", "MONTH", "10 per calendar month, window"},
		{"calendar: Month:31, zone: Asia/Tokyo", "w/month:31@Asia/Tokyo", "MONTH", "10 per calendar month:31@Asia/Tokyo, window"},
		{"calendar: year, zone: UTC", "w/year", "YEAR", "10 per calendar year, window"},
		{
			"calendar: week, zone: Asia/Tokyo, limits: [{count: 3, calendar: day}, {count: 4, calendar: day, zone: UTC}, " +
				"{count: 5, period: 1d}, {count: 6, period: 1d, algorithm: log}]",
			"w/week@Asia/Tokyo w/day@Asia/Tokyo w/day w/1d l/1d", "WEEK",
			"10 per calendar week@Asia/Tokyo, window; 3 per calendar day@Asia/Tokyo, window; " +
				"4 per calendar day, window; 5 per 1d, window; 6 per 1d, log",
		},
	} {
		set := compile(t, extended(c.fields))
		want := "d.k: unit=" + c.unit + " requests_per_unit=10, shadow_mode: false, quota_mode: false, cellserver: " + c.limits + "\n"
		if endings(set) != c.endings || dump(set) != want {
			t.Errorf("%s: got %s and %s", c.fields, endings(set), dump(set))
		}
	}
}

func TestUseCalendarMonths(t *testing.T) {
	monthly := func(fields string) *Set {
		return compile(t, withLimit("unit: Month, requests_per_unit: 10")+"    metadata: {cellserver: {"+fields+"}}")
	}
	for want, set := range map[string]*Set{
		"w/month":            compile(t, withLimit("unit: month")),
		"w/365d":             compile(t, withLimit("unit: year")),
		"":                   compile(t, withLimit("unlimited: true")),
		"w/month w/1d":       monthly("algorithm: window, limits: [{count: 1, period: 1d}]"),
		"w/30d":              monthly("period: 30d"),
		"s/30d":              monthly("algorithm: sliding"),
		"10/30d":             monthly("burst: 2"),
		"w/month@Asia/Tokyo": monthly("calendar: month, zone: Asia/Tokyo"),
		"w/day":              monthly("calendar: day"),
	} {
		if err := set.UseCalendarMonths(); err != nil || endings(set) != want {
			t.Errorf("got %q, %v; want %q", endings(set), err, want)
		}
	}

	err := monthly("limits: [{count: 1, calendar: month}]").UseCalendarMonths()
	if err == nil || !strings.HasPrefix(err.Error(), "a.yaml:3: with USE_CALENDAR_MONTH_RATE_LIMIT, the rule has two limits") {
		t.Errorf("got %v", err)
	}

	without, with := compile(t, "domain: d"), compile(t, "domain: d")
	if err := with.UseCalendarMonths(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		set        *Set
		unit       string
		multiplier uint32
		want       string
	}{
		{without, "MONTH", 0, ":w/30d"}, {without, "MONTH", 12, ":w/360d"},
		{with, "MONTH", 0, ":w/month"}, {with, "MONTH", 1, ":w/month"}, {with, "MONTH", 12, ":w/year"},
		{with, "MONTH", 3, ":w/90d"}, {with, "DAY", 30, ":w/30d"}, {with, "YEAR", 1, ":w/365d"},
	} {
		if lim, err := c.set.Override("n", 5, c.unit, c.multiplier); err != nil || lim.suffix != c.want || lim.validate() != nil {
			t.Errorf("%d %s: got %s, %v; want %s", c.multiplier, c.unit, lim.suffix, err, c.want)
		}
	}
}
