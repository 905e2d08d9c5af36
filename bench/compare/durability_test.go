package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

func TestLoadReport(t *testing.T) {
	samples := map[string][]kept{
		cellserver: {{snapshotBytes: 47e6, save: 0.5, filledBytes: 50e6}, {snapshotBytes: 47e6, save: 0.7, filledBytes: 50e6}},
		redisCell:  {{snapshotBytes: 47e6, save: 2.0, filledBytes: 150e6}, {snapshotBytes: 47e6, save: 1.0, filledBytes: 100e6}},
	}
	report := formatLoad(nil, samples, []string{cellserver, redisCell}, 2_000_000, 2)
	for _, want := range []string{
		"\n## 2000000 keys, an increment of 1000000 records, median of 2 rounds; ratios cellserver to reference, median [range]\n\n" +
			"| | cellserver | redis-cell | ratio to redis-cell |\n| --- | ---: | ---: | ---: |\n" +
			"| snapshot, MB | 47.0 | 47.0 | 1.00 [1.00..1.00] |\n",
		"| SAVE, s | 0.60 | 1.50 | 0.475 [0.250..0.700] |\n",
		"| resident after SETs, MB | 50 | 125 | 0.417 [0.333..0.500] |\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in\n%s", want, report)
		}
	}
}

func TestSnapshotReport(t *testing.T) {
	r := snapshotResults{latencyResults: latencyResults{servers: []string{cellserver, redisCell}}}
	r.samples = map[string]map[string][]latencies{
		cellserver: {without: {{20, 50, 80, 100, 3}}, "BGSAVE": {{30, 100, 160, 500, 4}}, "BGREWRITEAOF": {{30, 101, 160, 500, 4}}, firstCopy: {{30, 75, 160, 500, 7}}},
		redisCell:  {without: {{40, 100, 160, 200, 3}}, "BGSAVE": {{60, 400, 800, 900, 9}}, "BGREWRITEAOF": {{40, 100, 160, 200, 9}}, firstCopy: {{40, 100, 160, 200, 20}}},
	}
	r.memory = map[string]map[string]grown{
		cellserver: {without: {before: 400e6, growth: 1e6}, "BGSAVE": {before: 400e6, growth: 2e6}},
		redisCell:  {"BGREWRITEAOF": {before: 1200e6, growth: 300e6}},
	}
	report := formatSnapshot(bench{plan: plan{mode: mode{rounds: 1, keys: 10, rate: 20_000}}}, r)
	for _, want := range []string{
		"\n## Latency of calls, 20000 a second on 10 keys, log synced every second; median of 1 rounds\n",
		"| cellserver | BGSAVE | 30 | 100 | 160 | 500 | 4.0 |\n",
		"| cellserver | BGSAVE | 1.50 [1.50..1.50] | 2.00 [2.00..2.00] | 2.00 [2.00..2.00] | 5.00 [5.00..5.00] | 2.00 | pass |\n",
		"| 2.02 [2.02..2.02] | 2.00 [2.00..2.00] | 5.00 [5.00..5.00] | 2.00 | FAIL |\n",
		"| redis-cell | BGSAVE | 1.50 [1.50..1.50] | 4.00 [4.00..4.00] | 5.00 [5.00..5.00] | 4.50 [4.50..4.50] |  |  |\n",
		"| cellserver | a copy for a replica | 30 | 75 | 160 | 500 | 7.0 |\n",
		"| redis-cell | nothing | 0.500 [0.500..0.500] | 0.500 [0.500..0.500] | 0.500 [0.500..0.500] | 0.500 [0.500..0.500] |\n",
		"| cellserver | BGSAVE | 400 | 2.0 |\n",
		"| redis-cell | BGREWRITEAOF | 1200 | 300.0 |\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in\n%s", want, report)
		}
	}
}

func TestPercentile(t *testing.T) {
	var hundred []time.Duration
	for i := range 100 {
		hundred = append(hundred, time.Duration(i+1))
	}
	for _, test := range []struct {
		sorted []time.Duration
		share  float64
		want   time.Duration
	}{
		{hundred, 0.5, 50},
		{hundred, 0.99, 99},
		{hundred, 0.999, 100},
		{hundred, 1, 100},
		{hundred, 0, 1},
		{hundred[:1], 0.5, 1},
		{hundred[:3], 0.5, 2},
	} {
		if got := percentile(test.sorted, test.share); got != test.want {
			t.Errorf("of %d values, %g of them do not exceed %d, want %d", len(test.sorted), test.share, got, test.want)
		}
	}
}

func TestMemoryField(t *testing.T) {
	path := filepath.Join(t.TempDir(), "status")
	if err := os.WriteFile(path, []byte("Name:\tx\nVmRSS:\t  2048 kB\nRssAnon:\tx kB\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, err := memoryField(path, "VmRSS"); err != nil || got != 2<<20 {
		t.Errorf("got %d, %v, want 2 MiB", got, err)
	}
	for _, name := range []string{"Rss", "RssAnon"} {
		if got, err := memoryField(path, name); err == nil {
			t.Errorf("%s: accepted as %d", name, got)
		}
	}
}

// Each mode in miniature, against redis-lua, which takes no module.
func TestModesMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	binary := testenv.Program(t, cellserver)
	for _, test := range []struct {
		arguments string
		rows      int // of tables, with the two of each head
	}{
		{"deployed -rounds 1 -seconds 0.02 -rows user,calendar,replica,all,cluster,size,check", 2 + 7 + 2 + 1},
		{"latency -rounds 1 -seconds 0.05 -part ladder -rates 2000", 2 + 3 + 2 + 3},
		{"latency -rounds 1 -seconds 0.05 -part steady -rate 2000 -rows check-bare,check-rewrite,check", 2 + 3 + 2 + 2},
		{"load -rounds 1", 2 + 10},
		{"throughput -rounds 1 -seconds 0.02 -depths 16 -workloads short-lived,mixed", 2 * (2 + 6 + 2 + 4)},
		{"snapshot -rounds 1 -seconds 0.2 -rate 2000", 2 + 8 + 2 + 6 + 2 + 4 + 2 + 8},
	} {
		t.Run(strings.Fields(test.arguments)[0], func(t *testing.T) {
			t.Parallel()
			var report strings.Builder
			arguments := append(strings.Fields(test.arguments), "-keys", "20000", "-cellserver", binary, "-dir", t.TempDir(), "-client-cores", "0")
			if err := run(t.Context(), arguments, "", &report, t.Output()); err != nil {
				t.Fatal(err)
			}
			t.Log("\n" + report.String())
			if got := strings.Count(report.String(), "\n|"); got != test.rows {
				t.Errorf("%d rows of tables, want %d", got, test.rows)
			}
			if strings.Contains(report.String(), "NaN") {
				t.Error("a figure is none")
			}
		})
	}
}
