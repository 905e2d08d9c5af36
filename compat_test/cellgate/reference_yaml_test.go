//go:build ratelimit

package cellgate_test

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// oddRuleFiles returns files at the edges of the YAML that envoyproxy/ratelimit reads, by name.
func oddRuleFiles() map[string]string {
	const limit = "rate_limit: {unit: day, requests_per_unit: 5}"
	rule := func(fields string) string { return "domain: api\ndescriptors:\n- {key: k, " + fields + "}\n" }
	plain := rule(limit)
	files := map[string]string{
		"empty":                   "",
		"only a comment":          "# nothing\n",
		"only a domain":           "domain: api\n",
		"a list":                  "- domain: api\n",
		"a scalar":                "api\n",
		"JSON":                    `{"domain": "api", "descriptors": [{"key": "k", "rate_limit": {"unit": "day", "requests_per_unit": 5}}]}`,
		"BOM":                     "\ufeff" + plain,
		"CRLF":                    strings.ReplaceAll(plain, "\n", "\r\n"),
		"UTF-16":                  "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00",
		"tab":                     "domain: api\ndescriptors:\n\t- key: k\n",
		"version 1.1":             "%YAML 1.1\n---\n" + plain,
		"document markers":        "---\n" + plain + "...\n",
		"empty first document":    "---\n---\n" + plain,
		"empty second document":   plain + "---\n",
		"second document":         plain + "---\ndomain: other\n",
		"faulty second document":  plain + "---\n]: [\n",
		"domain twice":            "domain: first\n" + plain,
		"descriptors twice":       plain + "descriptors:\n- {key: j, " + limit + "}\n",
		"rate_limit twice":        rule(limit + ", rate_limit: {requests_per_unit: 7}"),
		"unit twice":              rule("rate_limit: {unit: day, unit: hour, requests_per_unit: 5}"),
		"rule twice":              plain + "- {key: k}\n",
		"joined names collide":    rule("value: v, "+limit) + "- {key: k_v, " + limit + "}\n",
		"numeric domain":          strings.Replace(plain, "api", "007", 1),
		"numeric key":             strings.Replace(plain, "key: k", "key: 0x10", 1),
		"key in upper case":       strings.Replace(plain, "key:", "Key:", 1),
		"number as a key":         rule("1: a, " + limit),
		"unit in a descriptor":    rule("unit: hour, " + limit),
		"name in a descriptor":    rule("name: n, " + limit),
		"shadow_mode in a limit":  rule("rate_limit: {unit: day, requests_per_unit: 5, shadow_mode: true}"),
		"descriptors in a limit":  rule("rate_limit: {unit: day, requests_per_unit: 5, descriptors: [{key: j}]}"),
		"key at the top":          plain + "key: k\n",
		"name at the top":         "name: api\n" + plain,
		"metadata at the top":     plain + "metadata: {any: [1]}\n",
		"anchor under a stray":    "rate_limit: &l {unit: day, requests_per_unit: 5}\n" + rule("rate_limit: *l"),
		"unknown key in a stray":  plain + "rate_limit: {colour: red}\n",
		"merge":                   rule("rate_limit: &l {unit: day, requests_per_unit: 5}") + "- {key: j, rate_limit: {<<: *l, unit: hour}}\n",
		"merge after the key":     rule("rate_limit: &l {unit: day, requests_per_unit: 5}") + "- {key: j, rate_limit: {unit: hour, <<: *l}}\n",
		"merge of a list":         rule("rate_limit: {<<: [{unit: day}, {unit: hour, requests_per_unit: 5}]}"),
		"merge of a scalar":       rule("<<: a, " + limit),
		"merge of a descriptor":   "domain: api\ndescriptors:\n- &d {key: k, " + limit + "}\n- {<<: *d, key: j}\n",
		"unknown alias":           rule("rate_limit: *l"),
		"alias inside its anchor": "domain: api\ndescriptors: &d\n- {key: k, descriptors: *d}\n",
		"null descriptors":        "domain: api\ndescriptors:\n",
		"null descriptor":         plain + "-\n",
		"descriptors as a map":    "domain: api\ndescriptors: {key: k}\n",
	}
	for form, words := range map[string][]string{
		"shadow_mode: ?, " + limit: {"yes", "No", "on", "OFF", "y", "n", "True", "tRUE", `"true"`, `"yes"`, "1", "~", "!!bool yes"},
		"value: ?, " + limit: {
			"yes", "~", "null", `"null"`, `""`, "010", "0x1f", "1_000", "1.5", "1e3", ".inf", "2026-01-02", "12:30",
			"99999999999999999999", "18446744073709551615", "[a]", "{name: a}", "!!str 1.5", "!!binary YQ==", "!mine a",
		},
		"rate_limit: {unit: day, requests_per_unit: ?}": {
			"010", "0o10", "08", "0x10", "0b11", "1_000", "+5", "-0", "-1", "5.0", "5.5", "1e3", `"5"`, "1:30", "~", "true",
			"4294967295", "4294967296", `!!int "5"`,
		},
		"rate_limit: {requests_per_unit: 5, unit: ?}": {"DAY", "dAy", "unknown", `" day"`, "4", "~"},
		"rate_limit: ?": {
			"~", "{}", "[]", "5", "{unit: day}", "{unlimited: true, requests_per_unit: 5}", "{unlimited: true, unit: never}",
			"{unlimited: false}", "{unlimited: true, replaces: ~}", "{unlimited: true, replaces: [a]}",
			"{unlimited: true, replaces: {name: a}}", "{unlimited: true, replaces: [{name: a, unit: day}]}", "{unlimited: true, name: 5}",
		},
		"metadata: ?, " + limit: {"~", "{}", "[a]", "a", "{1: a}", "{a: {1: b}}", "{a: ~}", "{a: 2026-01-02}", "{a: .nan}", "{a: 1, a: 2}"},
	} {
		for _, word := range words {
			fields := strings.Replace(form, "?", word, 1)
			files[strings.TrimSuffix(fields, ", "+limit)] = rule(fields)
		}
	}
	return files
}

// intendedFileDifferences names the odd files that the reference accepts and that cellgate refuses
// or reads otherwise, and says how.
var intendedFileDifferences = map[string]string{
	"second document":        "the reference ignores it; cellgate refuses the file, as rules would be lost",
	"faulty second document": "the same",
	"rate_limit twice":       "the reference merges the two; cellgate takes the last",
	"merge after the key":    "in the reference the merge wins; in cellgate the key, as YAML has it",
	"value: !!binary YQ==":   "cellgate does not decode it",

	"rate_limit: {unlimited: true, requests_per_unit: 5}": "cellgate's /rlconfig leaves out the count, which has no effect",
}

// TestCellgateBesideReferenceFiles: cellgate accepts each odd file that the reference does, and
// finds the same rules in it. It may accept more, which -v lists.
func TestCellgateBesideReferenceFiles(t *testing.T) {
	t.Parallel()
	redisAddress := realredis.Start(t, "--save", "").Address
	for name, text := range oddRuleFiles() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			environment := runtimeWith(t, text)
			// Without rules the reference runs, and fails every call.
			theirs := startReference(t, redisAddress, environment)
			_, err := grpcClient(theirs).call(gateRequest("none", "k=v"))
			ours := harness.LaunchGate(t, harness.CellgateBinary(t), environment)
			harness.WaitFor(t, "cellgate is ready or has ended", func() bool { return ours.HasEnded() || harness.GateReadyLine.MatchString(ours.Log()) })

			var difference string
			switch weAccept, theyAccept := !ours.HasEnded(), err == nil; {
			case weAccept && theyAccept:
				difference = lineDifference(ours.DebugPage("/rlconfig"), theirs.DebugPage("/rlconfig"))
			case theyAccept:
				difference = "cellgate refuses it"
			case weAccept:
				t.Log("only cellgate accepts it")
			case ours.ExitCode() != 1:
				difference = "cellgate ends with " + ours.Command.ProcessState.String()
			}
			if _, intended := intendedFileDifferences[name]; intended && difference == "" {
				t.Error("it is listed as a difference, and is none")
			} else if !intended && difference != "" {
				t.Errorf("%s%s", text, difference)
			}
		})
	}
}
