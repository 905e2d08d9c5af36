package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// fixedCurve has those p99s, in microseconds, on the first rates of the ladder. One round in three is
// far worse.
func fixedCurve(server string, p99s ...float64) curve {
	c := curve{server: server}
	for i, p99 := range p99s {
		usual := latencies{p50: p99 / 2, p99: p99, p999: 2 * p99, max: 3 * p99}
		c.points = append(c.points, point{ladder[i], []latencies{usual, {p50: 9e5, p99: 9e5, p999: 9e5, max: 9e5}, usual}})
	}
	return c
}

func TestLatencyReport(t *testing.T) {
	ours := fixedCurve(cellserver, 100, 100, 100, 100, 999, 1000, 500)
	for _, test := range []struct {
		reference curve
		want      string
	}{
		{fixedCurve(redisCell, 500, 1500), "| redis-cell | 25000 | 5.0 | 5.0 | pass |\n"},
		{fixedCurve(redisCell, 500, 500, 1500), "| redis-cell | 50000 | 2.5 | 5.0 | FAIL |\n"},
		{fixedCurve(redisCell, 1500, 500), "| redis-cell | 0 | | | |\n"},
		{fixedCurve(redisLua, 500), "| redis-lua | 25000 | 5.0 | | |\n"},
	} {
		report := formatLatency(nil, []curve{ours, test.reference}, nil)
		for _, want := range []string{
			test.want, "| cellserver | 125000 | | | |\n", "| cellserver | 50000 | 50 | 100 | 200 | 300 | 100..900000 |\n",
		} {
			if !strings.Contains(report, want) {
				t.Errorf("want %q in\n%s", want, report)
			}
		}
	}
}

func TestPlot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plot.svg")
	curves := []curve{fixedCurve(cellserver, 1, 100, 900, 5e6), fixedCurve("a <b>", 2000), fixedCurve(null)}
	if err := writePlot(path, "A & B", curves); err != nil {
		t.Fatal(err)
	}
	svg, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var picture struct {
		Texts []string `xml:"g>text"`
	}
	if err := xml.Unmarshal(svg, &picture); err != nil {
		t.Fatal(err)
	}
	texts := strings.Join(picture.Texts, "|")
	for _, want := range []string{"A & B|", "|cellserver: p99 under 1 ms up to 75k|a <b>|", "|p50|", "|p99|", "|p99.9|", "|1 ms|"} {
		if !strings.Contains(texts, want) {
			t.Errorf("want %q in %s", want, texts)
		}
	}
}

// Both parts of the mode, with measurements too short to overload anything for long.
func TestLatencyMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	p, err := parsePlan(strings.Fields("latency -rounds 1 -seconds 0.002 -keys 1000 -rate 5000 -client-cores 0"), "")
	if err != nil {
		t.Fatal(err)
	}
	b := bench{plan: p, folder: t.TempDir(), progress: t.Output()}
	measure, rates := b.holdRate, []int{5000}
	if testenv.Heavy() {
		measure, rates = b.climb, ladder
	}
	curves, err := measure(t.Context(), []contender{smallLua(t)})
	if err != nil || len(curves) != 1 || len(curves[0].points) < min(2, len(rates)) {
		t.Fatalf("curves %v, %v", curves, err)
	}
	for i, p := range curves[0].points {
		if p.rate != rates[i] || p.median(0) <= 0 || p.median(1) < p.median(0) {
			t.Errorf("point %d: %+v", i, p)
		}
	}
}
