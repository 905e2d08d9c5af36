package main

import (
	"context"
	"io"
	"strings"
	"testing"
)

func TestCompare(t *testing.T) {
	var order []string
	tab := &table{title: "Twins", columns: []string{"time", "size"}, compared: 1}
	add := func(name string, times []float64, beside ...string) {
		tab.add(name, func(context.Context) (figures, error) {
			f := figures{"time": times[0], "size": 1234.4}
			order, times = append(order, name), times[1:]
			return f, nil
		}, beside...)
	}
	add("a", []float64{1, 2, 9}, "a", "b", "missing") // one round has a rewrite
	add("b", []float64{2, 4, 2})
	var report strings.Builder
	if err := (&bench{report: &report, progress: io.Discard}).compare(t.Context(), tab, 3); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(order, ""); got != "abbaab" {
		t.Errorf("the turns were %s", got)
	}
	const want = `
## Twins; median [range] of 3 rounds

| row | time | size |
| --- | ---: | ---: |
| a | 2 [1..9] | 1234 |
| b | 2 [2..4] | 1234 |

| row | beside | figure | ratio | ratio of the means |
| --- | --- | --- | ---: | ---: |
| a | b | time | 0.5 [0.5..4.5] | 1.5 |
`
	if report.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &report, want)
	}
}

func TestSpread(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   spread
	}{
		{[]float64{3}, spread{3, 3, 3}},
		{[]float64{4, 1}, spread{2.5, 1, 4}},
		{[]float64{5, 1, 2}, spread{2, 1, 5}},
		{[]float64{8, 1, 4, 2}, spread{3, 1, 8}},
	} {
		if got := spreadOf(test.values); got != test.want {
			t.Errorf("spreadOf(%v) = %+v, want %+v", test.values, got, test.want)
		}
	}
}

func TestCurveEnds(t *testing.T) {
	for _, test := range []struct {
		p50, lag float64
		ended    bool
		want     string // at the end of the captions and of the points
	}{
		{50, keepUpMillis, false, "p999_us\n\"a, b\",2000,50,100,200\n"},
		{overloadedMicros, 0, true, "p999_us\n\"a, b\",2000,20000,100,200\n"},
		{50, keepUpMillis + 1, true, "# a, b: the replica falls behind at 2k calls a second.\nserver,calls_per_second,p50_us,p99_us,p999_us\n"},
	} {
		var c curve
		c.add(2000, &row{name: "a, b", rounds: []figures{{p50Column: test.p50, p99Column: 100, p999Column: 200, lagColumn: test.lag}}})
		if got := new(bench).formatPoints([]*curve{&c}); c.ended != test.ended || !strings.HasSuffix(got, test.want) {
			t.Errorf("%+v: ended %t, with\n%s", test, c.ended, got)
		}
	}
}
