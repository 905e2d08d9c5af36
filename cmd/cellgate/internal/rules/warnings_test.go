package rules

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningsAboutRulesThatMislead(t *testing.T) {
	const limit = "rate_limit: {unit: month, requests_per_unit: 5}"
	// beside returns a rule for a key with an extension, and one for a value.
	beside := func(extension, special string) string {
		return fmt.Sprintf("{key: k, %s, metadata: {cellserver: {%s}}},\n{key: k, value: v, %s}", limit, extension, special)
	}
	cases := map[string]string{ // descriptors, and the start of their only warning
		"{key: k, rate_limit: {unit: day}}":                                   "2: without requests_per_unit",
		"{key: k, rate_limit: {unit: day, requests_per_unit: }}":              "2: without requests_per_unit",
		"{key: k, rate_limit: &l {unit: day}}, {key: j, rate_limit: *l}":      "2: without requests_per_unit",
		"{key: k, rate_limit: {unit: day, requests_per_unit: 0}}":             "",
		"{key: k, rate_limit: {unlimited: true}}":                             "",
		"{key: k, metadata: {policy: api}}":                                   "2: metadata.policy does not change",
		"{key: k, " + limit + ", metadata: {policy: api}}":                    "",
		"{key: k, metadata: {cellserver.burst: 1}}":                           "2: metadata.cellserver.burst does not change",
		"{key: k, metadata: {zone: eu-west, owner: {burst: 1}}}":              "",
		"{key: k, metadata: {limits: &l [{count: 1, period: 1d}]}}":           "",
		"{key: k, rate_limit: {unlimited: true, replaces: [{name: typo}]}}":   `2: replaces names "typo"`,
		"{key: k, shadow_mode: true, descriptors: [{key: j, " + limit + "}]}": "2: shadow_mode does not reach",

		"{key: k, shadow_mode: true, descriptors: [{key: j, shadow_mode: true, " + limit + "}]}":                           "",
		"{key: k, rate_limit: {unlimited: true, replaces: [{name: n}]}}, {key: j, rate_limit: {unlimited: true, name: n}}": "",

		beside("calendar: month", limit):    "3: the rule does not inherit calendar from the rule for its key at a.yaml:2",
		beside("period: 90d", limit):        "3: the rule does not inherit period",
		beside("on_failure: closed", limit): "3: the rule does not inherit on_failure",
		beside("policy: api", limit):        "3: the rule does not inherit policy",
		beside("count_by: []", limit):       "3: the rule does not inherit count_by",
		beside("burst: 2", limit):           "",

		"{key: k, metadata: {rule: login}}":                                                "",
		"{key: k, metadata: {rule: 5/1m}}":                                                 "2: metadata.rule does not change",
		"{key: k, rate_limit: {rule: 5/1h}}, {key: k, value: v, rate_limit: {rule: 9/1m}}": "",
		"{key: k, rate_limit: {rule: 5/month}}, {key: k, value: v, " + limit + "}":         "2: the rule does not inherit calendar",

		"{key: k, rate_limit: {rule: 600M/1s},\n  metadata: {cellserver: {on_failure: open}}}":                      "2: 600000000/1s refills at 1000000000/1s",
		"{key: k, rate_limit: {unit: second, requests_per_unit: 600000000}, metadata: {cellserver: {burst: 1000}}}": "2: 600000000/1s refills at 1000000000/1s",
		"{key: k, " + limit + ", metadata: {cellserver: {limits: [{name: n,\n  rule: 600M/1s}]}}}":                  "2: 600000000/1s refills at 1000000000/1s",
		"{key: k, rate_limit: {unit: second, requests_per_unit: 600000000}}":                                        "",

		beside("limits: [{count: 1, period: 1m}]", limit):                             "3: the rule does not inherit limits",
		beside("calendar: month", limit+", metadata: {cellserver: {lease: true}}"):    "3: the rule does not inherit calendar",
		beside("calendar: month", limit+", metadata: {cellserver: {period: 30d}}"):    "",
		beside("calendar: month", "metadata: {cellserver: {policy: api}}"):            "",
		beside("calendar: month", limit+", metadata: {cellserver: {}}"):               "",
		beside("calendar: month", "rate_limit: {unit: hour, requests_per_unit: 5}"):   "",
		beside("on_failure: closed", "rate_limit: {unit: day, requests_per_unit: 0}"): "",
		beside("on_failure: closed", "rate_limit: {unlimited: true}"):                 "",
	}
	for _, key := range extensionKeys {
		if key != "zone" && key != "policy" && key != "rule" {
			cases["{key: k, "+limit+", metadata: {"+key+": 1}}"] = "2: metadata." + key + " does not change the rule; metadata.cellserver." + key
		}
	}
	for descriptors, want := range cases {
		got := compile(t, "domain: d\ndescriptors: ["+descriptors+"]").Warnings
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], "a.yaml:"+want)) {
			t.Errorf("%s:\n got %q\nwant %q", descriptors, got, want)
		}
	}
}

func TestExtensionKeysAreComplete(t *testing.T) {
	_, err := tryCompile("domain: d\ndescriptors: [{key: k, rate_limit: {unit: day}, metadata: {cellserver: {x: 1}}}]")
	_, known, _ := strings.Cut(fmt.Sprint(err), "which has ")
	if got := strings.Split(known, ", "); len(got) != len(extensionKeys) {
		t.Errorf("metadata.cellserver has %v, but the warnings know %v", got, extensionKeys)
	}
}
