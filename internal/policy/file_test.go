package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const example = `api minute 100/1m burst 20
api month 10000/month fail closed
api:pro month 50000/month
login tries 5/15m log ban 1h fail open
search minute 60/1m sliding shadow`

func mustParse(t testing.TB, content string) *Set {
	t.Helper()
	set, err := Parse("f", content)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestPlanInherits(t *testing.T) {
	set := mustParse(t, "api:pro month 50000/month\napi minute 100/1m shadow\napi month 10000/month fail closed\napi:pro minute 9/1m\napi:free day 5/day")
	for plan, want := range map[string]string{
		"PRO":  "[api:pro minute 9/1m api:pro month 50000/month fail closed]",
		"free": "[api minute 100/1m shadow api month 10000/month fail closed api:free day 5/day]",
		"gold": "[]",
	} {
		if got := fmt.Sprint(set.Policy([]byte("Api")).Plan([]byte(plan))); got != want {
			t.Errorf("%s has %s, want %s", plan, got, want)
		}
	}
}

func TestFileAsEditorsWriteIt(t *testing.T) {
	want := mustParse(t, example)
	for name, content := range map[string]string{
		"BOM and CRLF": "\ufeff" + strings.ReplaceAll(example, "\n", "\r\n") + "\r\n",
		"CR":           strings.ReplaceAll(example, "\n", "\r"),
		"tabs":         strings.ReplaceAll(example, " ", "\t \t"),
		"upper case":   regexp.MustCompile(`\dM\b`).ReplaceAllStringFunc(strings.ToUpper(example), strings.ToLower), // but for the unit M
		"comments":     "# one\n\n  " + strings.ReplaceAll(example, "\n", "#two\n\t\n"),
	} {
		if got := mustParse(t, content); got.Digest != want.Digest {
			t.Errorf("%s: %q, want %q", name, got.Lines, want.Lines)
		}
	}
	if mustParse(t, strings.Replace(example, "1h", "2h", 1)).Digest == want.Digest {
		t.Error("another ban has the same digest")
	}
}

func lines(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}

func TestFaultyFiles(t *testing.T) {
	for content, want := range map[string]string{
		"":                                        "f: the file has no policy",
		"# api minute 1/1m":                       "f: the file has no policy",
		"\xff\xfea\x00p":                          "f: line 1 has half a UTF-16 character (0x70)",
		"#\x00\n\x00a\x00":                        "f:2: a line needs a policy, a limit's name and a rule",
		"\x00#\x00\n\x00a":                        "(a zero byte, as in UTF-16 without a byte order mark, in column 1)",
		"# caf\xe9\ncaf\xe9 a 1/s":                "(a byte that is not UTF-8 (0xE9) in column 4)",
		"\n\napi 100/1m":                          "f:3: a line needs a policy, a limit's name and a rule",
		"api 100/1m burst 20":                     "f:1: a line needs",
		"api 200 per day":                         "f:1: a line needs",
		"api 1,000 / day ban 1h":                  "f:1: a line needs",
		"api 10rps fail closed":                   "f:1: a line needs",
		"api Unlimited per month":                 "f:1: a line needs",
		"api minute ban 1h":                       "f:1: a rule begins with a count and a period",
		"api day 200 per dya":                     `not "dya"`,
		"api day 200 per day 1h":                  `f:1: unknown word "1h"`,
		"api minute 1/1m ban 1 shadow":            "f:1: the length of a ban must be",
		"api minute 100":                          "f:1: a rule begins with a count and a period",
		"api month 1000/1M":                       "f:1: an M may mean a minute or a month: write 1000/1m or 1000/month",
		"api tries 5/1m ban 1M":                   "f:1: the length of a ban must be written as 1m for a minute or 30d for a month",
		"api open 5 concurrent lease 1M":          "f:1: the length of a lease must be written as 1m",
		"api minute 100/60":                       "f:1: the period needs a unit: for seconds, write 100/60s",
		"api minute 10.000/month":                 "f:1: thousands are parted by a comma or not at all: write 10000/month",
		"api minute 1/month@Berlin":               "f:1: unknown time zone",
		"api minute 1/1m shadwo":                  `f:1: unknown word "shadwo"`,
		"api minute 1/1m shadow burst 2":          `f:1: unexpected "burst"`,
		"api minute 1/1m ban":                     "f:1: the length of a ban must be",
		"api minute 1/1m ban 1h ban 2h":           `f:1: unexpected "ban"`,
		"api minute 1/1m fail":                    "f:1: fail must be followed by local, open or closed",
		"api minute 1/1m ban 1h shadow":           "f:1: a shadow limit refuses nobody",
		"api: minute 1/1m":                        "f:1: the name of a plan is",
		"a{i minute 1/1m":                         "f:1: the name of a policy is",
		"api a:b 1/1m":                            "f:1: the name of a limit is",
		"api minute 1/1m\u00a0window":             "U+00A0",
		"api minute 1/1m\nAPI Minute 2/1m":        "f:2: the limit minute is in line 1 already",
		"api minute 1/1m\nshop:pro minute 2/1m":   "f:2: the policy shop needs a line without a plan",
		lines(17, "api l%d 1/1m"):                 "f:17: the policy api has more than 16 limits",
		"a l 1/1m\n" + lines(257, "a:p%d l 2/1m"): "f:258: the policy a has more than 256 plans",
		lines(maxLines+1, "p%d l 1/s"):            "f:20001: the file has more than 20,000 limits",
		strings.Repeat("#", MaxFileBytes+1):       "f: the file is larger than 4 MiB",
	} {
		if _, err := Parse("f", content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %s", content, err, want)
		}
	}
	mustParse(t, lines(16, "a l%d 1/1m")+lines(256, "a:p%d l0 2/1m"))
}

func TestRulesOfSeveralWords(t *testing.T) {
	got := mustParse(t, "api 1 200 per day ban 15 minutes fail open\napi 2nd 5 / 15 min log shadow\napi unlimited 10 r/s burst 5").Lines
	if want := []string{"api 1 200/day ban 15m fail open", "api 2nd 5/15m log shadow", "api unlimited 10/1s burst 5"}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestWarnings(t *testing.T) {
	for line, want := range map[string]string{
		"api:team minuet 5/1m\n":           "the policy api has no limit minuet to replace, so the plan team adds one",
		"api:team month unlimited/day\n":   "",
		"api:team month 9/30d\n":           "9/30d is a bucket, unlike 10000/month, so a change of plan starts a new count",
		"shop tries unlimited/1m ban 1h\n": "an unlimited rule refuses nobody, so its ban applies only under an override",
		"shop tries 5/1m":                  "the file does not end with a newline, so it may be cut off",
		"# A plan rep":                     "the file does not end with a newline, so it may be cut off",

		"shop tries 1M/month\r":                      "",
		"api:max minute 9/1s\n":                      "",
		"api:max minute unlimited/1m\n":              "",
		"api:max minute 0/1m\n":                      "",
		"api:max month unlimited/month\n":            "",
		"api:max month 0/month\n":                    "",
		"login:max tries unlimited/15m log ban 1h\n": "",
		"login:max tries 0/15m log ban 5m\n":         "",
	} {
		if want != "" {
			want = "f:6: " + want
		}
		if got := strings.Join(mustParse(t, example+"\n"+line).Warnings, "\n"); got != want {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
}

// A file that is accepted limits everybody, on keys that differ, and reads back from its canonical lines.
func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Add("\ufeffa:b c 1/month:31@Asia/Tokyo\r\nA C 2/s BAN 1ms #")
	f.Fuzz(func(t *testing.T, content string) {
		set, err := Parse("f", content)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "f:") || strings.ContainsAny(err.Error(), "\r\n") {
				t.Fatalf("the error is %q", err)
			}
			return
		}
		if again := mustParse(t, strings.Join(set.Lines, "\n")); len(again.Lines) != len(set.Lines) || len(again.Names) != len(set.Names) {
			t.Fatalf("%q reads back as %q", set.Lines, again.Lines)
		}
		if costs := Costs(set, mustParse(t, strings.Join(set.Lines, "\n"))); costs != nil {
			t.Fatalf("the canonical lines cost %q", costs)
		}
		for _, p := range set.Policies {
			for _, plan := range append([]string{""}, set.Plans...) {
				suffixes := map[string]bool{p.BanSuffix: true}
				limits := new(Resolver).Choose(set, p, []byte(plan), nil, 0).Limits
				for _, l := range limits {
					suffixes[l.KeySuffix] = true
				}
				if len(limits) < len(p.Limits) || len(limits) == 0 || len(suffixes) != len(limits)+1 {
					t.Fatalf("%s:%s has %v", p.Name, plan, limits)
				}
			}
		}
	})
}
