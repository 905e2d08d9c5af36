package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// fixedCurve has those p99s, in microseconds, at 1,000 calls a second, 2,000 and so on. One round in
// three is far worse. Each round rewrites 5 MB, and appends a megabyte for each microsecond.
func fixedCurve(server string, p99s ...float64) curve {
	c := curve{server: server}
	for i, p99 := range p99s {
		usual := latencies{p50: p99 / 2, p99: p99, p999: 2 * p99, max: 3 * p99}
		w := writes{rewrites: 1, diskBytes: int64(p99+5) * 1e6, rewrittenBytes: 5e6, replicaLag: keepUpLag, coreBusy: 0.5}
		c.points = append(c.points, point{1000 * (i + 1), []latencies{usual, {p50: 9e5, p99: 9e5, p999: 9e5, max: 9e5}, usual}, []writes{w, w, w}})
	}
	return c
}

func wantTexts(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}

func TestLadderReport(t *testing.T) {
	curves := []curve{fixedCurve("cellserver bare", 100, 999, 1000, 500), fixedCurve("redis-cell deployed", 1500), fixedCurve("slow", 100, 100)}
	for i := range 2 {
		curves[2].points[1].writes[i].replicaLag++
	}
	var text strings.Builder
	writeLadder(&text, curves)
	text.WriteString(bench{}.formatPoints(curves))
	wantTexts(t, text.String(),
		"| cellserver bare | 1000 | 50 | 100 | 200 | 300 | 100..900000 | 50% | 3 | 100 |\n",
		"| slow | 2000 | the replica falls behind |  |  |  |  | 50% | 3 | 100 |\n",
		"| cellserver bare | 2000 |\n| redis-cell deployed | 0 |\n| slow | 1000 |\n",
		"\n\"Redis + redis-cell, deployed\",1000,750,1500,3000\n",
		"\n# slow: the replica falls behind at 2k calls a second.\n")
	if !strings.HasSuffix(text.String(), "\"slow\",1000,50,100,200\n") {
		t.Errorf("there is a point at which the replica falls behind:\n%s", &text)
	}
}

func TestSteadyReport(t *testing.T) {
	p, err := parsePlan(strings.Fields("latency -rows floor,rewrites,check-bare,check,check-0,written"), "")
	if err != nil {
		t.Fatal(err)
	}
	var curves []curve
	for i, p99 := range []float64{100, 300, 100, 200, 2000, 400} {
		curves = append(curves, fixedCurve(p.latency.rows[i].name, p99))
	}
	var text strings.Builder
	writeSteady(&text, p.latency.rows, curves)
	wantTexts(t, text.String(),
		"| floor | 3.00 [1.00..3.00] | 2 | FAIL |\n", "| check-bare | 2.00 [1.00..2.00] | 1.5 | FAIL |\n", "| check-bare | 20.00 [1.00..20.00] |  |  |\n",
		"| 400..900000 | 50% | 3 | 100 |  |  |  |  |\n", "| check | 200.0 | 5.0 | check-0 | 0.100 [0.100..0.100] | 0.1 | pass |\n")
}

func TestSteadyRowsNameWhatExists(t *testing.T) {
	for _, r := range steadyRows {
		if _, err := loadgen.FormNamed(r.form); err != nil {
			t.Error(err)
		}
		for _, name := range []string{r.beside, r.bytesBeside} {
			if name != "" && !slices.ContainsFunc(steadyRows, func(other steadyRow) bool { return other.name == name }) {
				t.Errorf("%s is compared with %s, which is no row", r.name, name)
			}
		}
	}
}
