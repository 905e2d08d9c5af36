package rules

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func compile(t testing.TB, texts ...string) *Set {
	t.Helper()
	set, err := tryCompile(texts...)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// tryCompile merges files that are named a.yaml, b.yaml and so on.
func tryCompile(texts ...string) (*Set, error) {
	var files []*File
	for i, text := range texts {
		f, err := Parse(fmt.Sprintf("%c.yaml", 'a'+i), []byte(text))
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return Compile(files, true)
}

func dump(set *Set) string {
	var text strings.Builder
	set.Dump(&text)
	return text.String()
}

const plainFile = `domain: shop
descriptors:
  - key: code
    value: "404"
    shadow_mode: true
    rate_limit:
      unit: minute
      requests_per_unit: 1000
  - key: user
    rate_limit:
      unit: minute
      requests_per_unit: 1000
`

func TestWaysToWriteAFile(t *testing.T) {
	const want = "shop.code_404: unit=MINUTE requests_per_unit=1000, shadow_mode: true, quota_mode: false\n" +
		"shop.user: unit=MINUTE requests_per_unit=1000, shadow_mode: false, quota_mode: false\n"
	replace := func(old, with string) string { return strings.ReplaceAll(plainFile, old, with) }
	inUTF16 := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(plainFile)) {
		inUTF16 = append(inUTF16, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"plain":            plainFile,
		"BOM":              "\uFEFF" + plainFile,
		"BOM and comment":  "\uFEFF# limits\r\n---\r\n" + replace("\n", "\r\n"),
		"CR":               replace("\n", "\r"),
		"UTF-16":           string(inUTF16),
		"upper case":       replace("minute", "MINUTE"),
		"mixed case":       replace("minute", "Minute"),
		"number as value":  replace(`"404"`, "404"),
		"YAML 1.1 boolean": replace("true", "Yes"),
		"quoted number":    replace("1000", `"1000"`),
		"grouped number":   replace("1000", "1_000"),
		"hex number":       replace("1000", "0x3e8"),
		"empty documents":  "---\n" + plainFile + "---\n",
		"null values":      replace("key: user", "key: user\n    value:\n    descriptors: ~\n    metadata:"),
		"label":            "name: shop\n" + plainFile,
		"anchors": `
metadata: {defaults: &minute {unit: minute, requests_per_unit: 1}}
domain: shop
descriptors:
  - {key: code, value: 404, shadow_mode: on, rate_limit: &many {<<: [*minute], requests_per_unit: 1000}}
  - {key: user, rate_limit: *many}
`,
		"JSON": `{"domain":"shop","descriptors":[{"key":"code","value":"404","shadow_mode":true,` +
			`"rate_limit":{"unit":"minute","requests_per_unit":1000}},{"key":"user","rate_limit":{"unit":"minute","requests_per_unit":1000}}]}`,
	} {
		set, err := tryCompile(text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := dump(set); got != want || len(set.Warnings) > 0 {
			t.Errorf("%s: got\n%s%q", name, got, set.Warnings)
		}
	}
}

// inRule returns a file whose fourth line is part of a rule of 10 a minute.
func inRule(line string) string {
	return "domain: d\ndescriptors:\n  - key: k\n    " + line + "\n    rate_limit: {unit: minute, requests_per_unit: 10}\n"
}

func withLimit(fields string) string {
	return "domain: d\ndescriptors:\n  - key: k\n    rate_limit: {" + fields + "}\n"
}

func extended(fields string) string { return inRule("metadata: {cellserver: {" + fields + "}}") }

func checked(descriptor string) string {
	return "domain: d\ncheck:\n  descriptors:\n    - " + descriptor + "\n"
}

func TestFaults(t *testing.T) {
	const entry = "entries: [{key: k, value: v}]"
	for _, c := range [][2]string{
		{"", "1: the file is empty"},
		{"# nothing\n", "1: the file is empty"},
		{"descriptors: []", "1: the file has no domain"},
		{"- domain: d", "1: the file must be a mapping"},
		{"domain: d\ndescriptors:\n\t- key: k", "3: not valid YAML: found character that cannot start any token; indent with spaces"},
		{"domain:\u00a0d # name\ndescriptors: []", "2: not valid YAML: did not find expected <document start>; line 1 has a no-break space"},
		{"domain: d\n\n\nname: caf\xe9\n", "4: not valid YAML"},
		{"domain: d\n# caf\xe9\n\n", "2: not valid YAML: invalid trailing UTF-8 octet (value: 10); line 2 has a byte that is not UTF-8 (0xE9) in column 6"},
		{"d\x00:\x00 \x00d\x00\n\x00", "1: not valid YAML: control characters are not allowed (value: 0); line 1 has a zero byte"},
		{"\xff\xfed\x00:\x00\n\x00\t\x00a\x00:\x00", "2: not valid YAML: found character that cannot start any token; indent with spaces"},
		{"\xff\xfed\x00:", " line 1 has half a UTF-16 character (0x3a)"},
		{"domain: d\nname: *nowhere\n", "2: not valid YAML"},
		{"domain: a\n---\ndomain: b\n", "2: a second YAML document"},
		{"domain: d\ndescriptors: {key: k}", "2: descriptors must be a list"},
		{"domain: d\ndescriptors:\n  - user", "3: a descriptor must be a mapping"},
		{"domain: d\ndescriptors:\n  - value: v", "3: the descriptor has no key"},
		{"domain: d\ndescriptors:\n  - key: k\n  - key: k", `4: the descriptor "k" is at a.yaml:3 too`},
		{"domain: d\nmetadata: {cellserver: {burst: 1}}", "2: metadata.cellserver belongs to a descriptor"},
		{inRule("descriptors: [{key: a, value: b}, {key: a, value: b}]"), `4: the descriptor "a" is at a.yaml:4 too`},
		{inRule("colour: red"), `4: unknown key "colour" in a descriptor, which has descriptors,`},
		{inRule("\u00a0value: v"), `4: unknown key "\u00a0value"`},
		{inRule("value: [a]"), "4: value must be a single value"},
		{inRule("shadow_mode: maybe"), `4: shadow_mode must be true or false, not "maybe"`},
		{inRule("share_threshold: true"), "3: share_threshold needs a value with a *"},
		{inRule("value: " + strings.Repeat("v", 5000)), "3: the keys and values down to this descriptor are longer"},
		{withLimit("unit: hours"), `4: unit must be second, minute, hour, day, week, month or year, not "hours"`},
		{withLimit("requests_per_unit: 1"), "4: unit must be"},
		{withLimit("unit: day, unlimited: true"), "4: a rate_limit that is unlimited has no unit"},
		{withLimit("unit: day, requests_per_unit: -1"), "4: requests_per_unit must be a whole number"},
		{withLimit("unit: day, requests_per_unit: 1.000"), "4: requests_per_unit must be a whole number"},
		{withLimit("unit: day, requests_per_unit: 1,000"), `4: unknown key "000"`},
		{withLimit("unit: day, requests_per_unit: 4294967296"), "4: requests_per_unit is above 4294967295"},
		{withLimit("unit: day, name: n, replaces: [{name: n}]"), "4: an element of replaces needs the name of another rule"},
		{withLimit("unit: day, name: n, replaces: [{}]"), "4: an element of replaces needs"},
		{withLimit("unlimited: true") + "    metadata: {cellserver: {burst: 1}}", "5: metadata.cellserver needs a rate_limit"},
		{extended("bursts: 1"), `4: unknown key "bursts" in metadata.cellserver`},
		{extended("algorithm: leaky"), "4: algorithm must be window, sliding, log or gcra"},
		{extended("algorithm: window, burst: 5"), "4: a window has no burst"},
		{extended("burst: 0"), "4: a burst must be at least 1"},
		{extended("period: 15"), "4: period must be a number and one of"},
		{extended("period: 1M"), "4: period must be a number and one of"},
		{extended("period: 500ms"), "4: the period of a window must be a whole number of seconds"},
		{extended("on_failure: retry"), "4: on_failure must be local, open or closed"},
		{extended("headroom: 20%"), "4: headroom must be a number"},
		{extended("headroom: 20"), "4: headroom must be from 0 to 0.99"},
		{extended("count_by: [other]"), `4: count_by names "other", but the rule's keys are k`},
		{extended("limits: [{count: 5}]"), "4: an element of limits needs a count and a period"},
		{extended("limits: [{period: 1h}]"), "4: an element of limits needs a count and a period"},
		{extended("limits: [{count: 5, period: 60s}]"), "4: the rule has another limit with this algorithm and period"},
		{"domain: d\ncheck: {exempt: [10.0.0.0/8]}", "2: check needs from 1 to 1000 descriptors"},
		{"domain: d\ncheck: {exempt: [10.0.0.0/33]}", `2: "10.0.0.0/33" is neither an address nor a range`},
		{checked("{}"), "4: a descriptor of check needs from 1 to 64 entries"},
		{checked("entries: [{key: k}]"), "4: an entry needs a key, and one of value, from and header"},
		{checked("entries: [{key: k, value: v, from: path}]"), "4: an entry needs a key, and one of"},
		{checked("entries: [{key: k, from: cookie}]"), "4: from must be address, path, method or host"},
		{checked("entries: [{key: k, header: 'a b'}]"), `4: "a b" cannot be the name of a header`},
		{checked("entries: [{key: k, header: host}]"), "4: the Host header"},
		{checked("entries: [{key: k, from: path, default: x}]"), "4: default is for an entry with a header"},
		{checked("entries: [{key: k, from: path, ipv4_bits: 8}]"), "4: ipv4_bits"},
		{checked("entries: [{key: k, from: address, ipv4_bits: 33}]"), "4: ipv4_bits"},
		{checked("{when: {}, " + entry + "}"), "4: when is empty"},
		{checked("{unless: {path: []}, " + entry + "}"), "4: path needs a value"},
		{checked("{when: {path: login}, " + entry + "}"), "4: a path begins with / or *"},
	} {
		if _, err := tryCompile(c[0]); err == nil || !strings.HasPrefix(err.Error(), "a.yaml:"+c[1]) {
			t.Errorf("%.100q:\n got %v\nwant a.yaml:%s", c[0], err, c[1])
		}
	}
}

func TestAllFaultsOfAFileAreReported(t *testing.T) {
	_, err := tryCompile("domain: d\ndescriptors:\n" + strings.Repeat("  - {value: v}\n", 100))
	if lines := strings.Split(err.Error(), "\n"); len(lines) != maxFaults || lines[1] != "a.yaml:4: the descriptor has no key" {
		t.Errorf("got %v", err)
	}
}

func TestWarnings(t *testing.T) {
	for _, c := range [][2]string{
		{withLimit("unit: day, requests_per_unit: 1, shadow_mode: true"), "4: shadow_mode has no effect in rate_limit"},
		{withLimit("unit: day, requests_per_unit: 010"), "4: requests_per_unit is 8, since a leading 0"},
		{withLimit("unlimited: true, requests_per_unit: 5"), "4: requests_per_unit has no effect"},
		{withLimit("unit: day, <<: {unit: hour, requests_per_unit: 1}"), `4: "unit" beats this <<`},
		{inRule("key: other"), `4: "key" is there twice, so line 3 has no effect`},
		{inRule("value: ada\u00a0"), "4: value has a no-break space"},
		{inRule("metadata: {cellgate: {burst: 5}}"), "4: metadata.cellgate does not change the rule"},
		{inRule("value: a") + "check: {descriptors: [{entries: [{key: k, value: b}]}]}", "6: no rule matches these entries"},
		{inRule("") + "check: {descriptors: [{entries: [{key: typo, from: path}]}]}", "6: no rule matches these entries"},
	} {
		if got := compile(t, c[0]).Warnings; len(got) != 1 || !strings.HasPrefix(got[0], "a.yaml:"+c[1]) {
			t.Errorf("%q:\n got %q\nwant a.yaml:%s", c[0], got, c[1])
		}
	}
}

func TestBounds(t *testing.T) {
	bomb := "domain: d\nmetadata:\n  l0: &l0 [x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 20; i++ {
		bomb += fmt.Sprintf("  l%d: &l%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*l%d, ", i-1), 9))
	}
	nested := func(depth int) string {
		return "domain: d\n" + "descriptors: " + strings.Repeat("[{key: k, descriptors: ", depth) + "[]" + strings.Repeat("}]", depth)
	}
	largest := "domain: d\n" + strings.Repeat("\n", MaxFileBytes-10)
	for _, c := range [][2]string{
		{bomb, "with any aliases expanded, and 32 bytes counted for each besides its text, they exceed 64 MiB"},
		{"domain: d\ndescriptors: &all [{key: k, descriptors: *all}]", "nested more than 200 deep"},
		{"domain: d\nmetadata: &m {<<: *m}", "nested more than 200 deep"},
		{nested(MaxEntries + 1), "descriptors are nested more than 64 deep"},
		{largest + "\n", "the file is larger than 8 MiB"},
	} {
		if _, err := tryCompile(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.50q: got %.200v, want %s", c[0], err, c[1])
		}
	}
	compile(t, nested(MaxEntries))
}

func TestDomainInSeveralFiles(t *testing.T) {
	a, _ := Parse("a.yaml", []byte(inRule("value: a")))
	b, _ := Parse("b.yaml", []byte(inRule("value: b")))
	if _, err := Compile([]*File{a, b}, false); err == nil || !strings.HasPrefix(err.Error(), `b.yaml:1: the domain "d" is in a.yaml too`) {
		t.Errorf("got %v", err)
	}
	if set, err := Compile([]*File{a, b}, true); err != nil || strings.Count(dump(set), "\n") != 2 {
		t.Errorf("got %v", err)
	}
	if _, err := tryCompile(inRule(""), inRule("")); err == nil || err.Error() != `b.yaml:3: the descriptor "k" is at a.yaml:3 too` {
		t.Errorf("got %v", err)
	}
	one := checked("entries: [{key: k, value: v}]")
	if _, err := tryCompile(one, one); err == nil || !strings.Contains(err.Error(), "has a check section at a.yaml:3 too") {
		t.Errorf("got %v", err)
	}
}

func TestExtension(t *testing.T) {
	const want = "d.k: unit=MINUTE requests_per_unit=10, shadow_mode: false, quota_mode: false, cellserver: " +
		"10 per 15m, gcra, burst 3, headroom 0.25, lease, fails closed; 5000000 per 1d, window, headroom 0.25, lease, fails closed\n"
	fromText := compile(t, extended("burst: 3, period: 15m, on_failure: Closed, lease: yes, headroom: 0.25, limits: [{count: 5000000, period: day}]"))
	f, err := FromValue("xds", map[string]any{"domain": "d", "descriptors": []any{map[string]any{
		"key": "k", "rate_limit": map[string]any{"unit": "MINUTE", "requests_per_unit": uint32(10)},
		"metadata": map[string]any{"cellserver": map[string]any{
			"burst": 3.0, "period": "15m", "on_failure": "closed", "lease": true, "headroom": 0.25,
			"limits": []any{map[string]any{"count": 5e6, "period": "1d"}},
		}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	fromValue, _ := Compile([]*File{f}, false)
	for _, set := range []*Set{fromText, fromValue} {
		if got := dump(set); got != want {
			t.Errorf("got %s", got)
		}
	}
}

func TestMetadataKeepsItsTypes(t *testing.T) {
	rule := compile(t, inRule(`metadata: {cellserver: {lease: no}, m: [1, 1.5, yes, "yes", ~, 2026-01-02, .inf, {2: b}]}`)).
		Domain("d").Match([]Entry{{"k", "v"}})
	const want = `map[string]interface {}{"m":[]interface {}{1, 1.5, true, "yes", interface {}(nil), "2026-01-02", ".inf", map[string]interface {}{"2":"b"}}}`
	if got := fmt.Sprintf("%#v", rule.Metadata); got != want {
		t.Errorf("got %s", got)
	}
}

func TestPeriods(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"500ms": 500 * time.Millisecond, "500MS": 500 * time.Millisecond, "1.1s": 1100 * time.Millisecond,
		"1h30m": 90 * time.Minute, "1h 30m": 90 * time.Minute, "2H": 2 * time.Hour, "0.5d": 12 * time.Hour,
		"2w": 14 * day, "Month": 30 * day, "36500d": MaxPeriod,
		"90 seconds": 90 * time.Second, "1hr30min": 90 * time.Minute, "1,000ms": time.Second,
		"1.500s": 1500 * time.Millisecond, "1  D 12h ": 36 * time.Hour, "1.5ms0.5MS": 2 * time.Millisecond,
		"": 0, "0s": 0, "-1s": 0, "5": 0, "1M": 0, "1mo": 0, "1y": 0, "36501d": 0, "99999999999999999999w": 0,
	} {
		if got, ok := ParsePeriod(text); ok != (want != 0) || ok && got != want {
			t.Errorf("%q: got %v, %t", text, got, ok)
		}
	}
	for period, want := range map[time.Duration]string{
		time.Minute: "10 MINUTE 1", 15 * time.Minute: "10 MINUTE 15", 14 * day: "10 WEEK 2", 30 * day: "10 MONTH 1",
		100 * time.Millisecond: "100 SECOND 1", 1500 * time.Millisecond: "20 SECOND 3",
	} {
		lim := window("n", 10, period)
		if got := strings.TrimSpace(fmt.Sprintln(lim.InUnits())); got != want {
			t.Errorf("%v: got %s, want %s", period, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(plainFile)
	f.Add(extended("burst: 3, period: 1h30m, count_by: k, limits: [&l {count: 5, period: 1d}, {<<: *l, period: 2w}]"))
	f.Add(extended("calendar: day, zone: Asia/Tokyo, limits: [{count: 5, period: 1d, algorithm: log}, {count: 9, calendar: week}]"))
	f.Add(checked("{when: {path: [/a*], headers: {a: b}, address: '::1'}, entries: [{key: k, header: h, default: x}]}"))
	f.Fuzz(func(t *testing.T, text string) {
		set, err := tryCompile(text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "a.yaml:") {
				t.Fatalf("the error names no file: %v", err)
			}
			return
		}
		dump(set)
		for rule := range set.Rules() {
			for _, lim := range rule.Limits {
				if err := lim.validate(); err != nil {
					t.Fatalf("%s is accepted: %v", lim.String(), err)
				}
			}
		}
	})
}
