package main

import (
	"strings"
	"testing"
)

// fixedCurve has those p99s, in microseconds, at 1,000 calls a second, 2,000 and so on. One round in
// three is far worse.
func fixedCurve(server string, p99s ...float64) curve {
	c := curve{server: server}
	for i, p99 := range p99s {
		usual := latencies{p50: p99 / 2, p99: p99, p999: 2 * p99, max: 3 * p99}
		c.points = append(c.points, point{1000 * (i + 1), []latencies{usual, {p50: 9e5, p99: 9e5, p999: 9e5, max: 9e5}, usual}, 3, 2e6})
	}
	return c
}

func TestLatencyReport(t *testing.T) {
	var text strings.Builder
	curves := []curve{fixedCurve("cellserver bare", 100, 999, 1000, 500), fixedCurve("redis-cell deployed", 1500)}
	writeLadder(&text, curves)
	writeSteady(&text, []curve{fixedCurve(rewritten, 200), fixedCurve(rewritten, 300), fixedCurve("other", 400)}, fixedCurve(floor, 100))
	text.WriteString(bench{}.formatPoints(curves))
	for _, want := range []string{
		"| cellserver bare | 1000 | 50 | 100 | 200 | 300 | 100..900000 | 3 | 2.0 |\n",
		"| cellserver bare | 2000 |\n| redis-cell deployed | 0 |\n",
		"| 2.00 [1.00..2.00] | 2 | pass |\n", "| 3.00 [1.00..3.00] | 2 | FAIL |\n", "| 4.00 [1.00..4.00] |  |  |\n",
		"\n\"Redis + redis-cell, deployed\",1000,750,1500,3000\n",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("want %q in\n%s", want, &text)
		}
	}
}
