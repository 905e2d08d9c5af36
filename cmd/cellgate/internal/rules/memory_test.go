package rules

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestAliasesShareOnlyWhatIsEqual(t *testing.T) {
	d := compile(t, `domain: d
descriptors:
  - {key: t, value: a, descriptors: &list [&rule {key: u, rate_limit: &limit {unit: day, requests_per_unit: 1}}]}
  - {key: t, value: b, descriptors: *list}
  - {key: t, value: c, descriptors: [*rule]}
  - {key: other, descriptors: *list}
  - {key: t, value: shadow, descriptors: [{<<: *rule, shadow_mode: true}]}
  - {key: t, value: burst, descriptors: [{key: u, rate_limit: *limit, metadata: {cellserver: {burst: 9}}}]}
`).Domain("d")
	below := func(key, value string) *Rule { return d.Match([]Entry{{key, value}, {"u", "x"}}) }
	a, b, c := below("t", "a"), below("t", "b"), below("t", "c")
	if a.Body != b.Body || a.Body != c.Body {
		t.Error("repeated rules do not share their policy")
	}
	if b.Path != "d.t_b.u" || b.Position != "a.yaml:3" || c.Position != "a.yaml:5" {
		t.Errorf("%s at %s, and %s", b.Path, b.Position, c.Position)
	}
	if name := below("other", "").Limits[0].Name; name != "other.u" {
		t.Errorf("below another key the limit is named %s", name)
	}
	if a.Shadow || !below("t", "shadow").Shadow || a.Limits[0].Burst != 1 || below("t", "burst").Limits[0].Burst != 9 {
		t.Error("different rules share a policy")
	}
}

func TestMemoryOfRules(t *testing.T) {
	const count = 5000
	repeat := func(n int, format string) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, i)
		}
		return text.String()
	}
	const rule = "{key: user, value: u%d, rate_limit: {unit: day, requests_per_unit: 5}"
	for name, c := range map[string]struct {
		text      string
		mostBytes int64 // for each rule
	}{
		"plain": {"descriptors: [" + repeat(count, rule+"},\n") + "]", 700},
		"with metadata": {"descriptors: [" +
			repeat(count, rule+", metadata: {owner: a, cellserver: {limits: [{count: 1, period: 1h}]}}},\n") + "]", 1300},
		"aliased": {"metadata: {list: &list [" + repeat(100, rule+", metadata: {owner: a}},\n") + "]}\ndescriptors: [" +
			repeat(count/100, "{key: tenant, value: t%d, descriptors: *list},\n") + "]", 320},
	} {
		before := liveBytes()
		set := compile(t, "domain: d\n"+c.text)
		used := liveBytes() - before
		t.Logf("%s: %d bytes for each rule, estimated %d; parsing %d", name, used/count, set.keptBytes/count, set.parseBytes/count)
		if used > c.mostBytes*count || set.keptBytes < used*3/4 || set.keptBytes > used*3/2 {
			t.Errorf("%s: want at most %d bytes for each rule, and an estimate near the truth", name, c.mostBytes)
		}
	}
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // which also empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
