package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestMain lets the test binary stand in for the tool when mode library starts its clients.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == libraryClientName {
		main()
		return
	}
	testenv.Main(m)
}

func TestLibraryPlan(t *testing.T) {
	p, err := parsePlan([]string{"library"}, "")
	if err != nil || len(p.library.compared()) != len(libraryLoads) || !p.library.has(outageLoad) || !p.library.has(memoryLoad) {
		t.Errorf("by default: %+v, %v", p.library, err)
	}
	p, err = parsePlan([]string{"library", "-loads", "memory,lease-over"}, "")
	if got := p.library.compared(); err != nil || len(got) != 1 || got[0].name != "lease-over" || p.library.has(outageLoad) {
		t.Errorf("two loads: %+v, %v", got, err)
	}
	for arguments, want := range map[string]string{
		"library -loads keys,nonsense": `"nonsense"`,
		"library -loads ,":             `""`,
		"library -distinct 0":          "-distinct",
		"library -rate 0":              "-rate",
		"library -references null":     "-references",
		"-loads keys":                  "-loads",
	} {
		if _, err := parsePlan(strings.Fields(arguments), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one that names %s", arguments, err, want)
		}
	}
}

func TestParseStoreCalls(t *testing.T) {
	const stats = "# Commandstats\r\ncmdstat_info:calls=1000,usec=1\r\ncmdstat_get:calls=2000,usec=1\r\n" +
		"cmdstat_client|id:calls=4000,usec=1\r\ncmdstat_cl.pthrottle:calls=1,usec=1\r\n" +
		"cmdstat_evalsha:calls=20,usec=1\r\ncmdstat_eval:calls=300,usec=1\r\n"
	if got, err := parseStoreCalls(stats); got != 321 || err != nil {
		t.Errorf("got %d, %v, want 321", got, err)
	}
	if got, err := parseStoreCalls("cmdstat_cl.throttle:usec=1\r\n"); err == nil {
		t.Errorf("a line without calls was accepted as %d", got)
	}
}

func TestKeyList(t *testing.T) {
	keys := newKeyList(1001)
	for i, want := range map[int]string{0: "k:0000000000", 10: "k:0000000010", 1000: "k:0000001000"} {
		if got := keys.at(i); got != want {
			t.Errorf("key %d is %q, want %q", i, got, want)
		}
	}
}

func TestLibraryLoadChecks(t *testing.T) {
	for _, test := range []struct {
		load                       string
		decisions, allowed, stored int64
		want                       string // in the error; empty: none
	}{
		{"keys", 100, 100, 100, ""},
		{"keys", 100, 100, 99, "the store made only 99"},
		{"keys", 100, 99, 100, "only 99 of 100 calls"},
		{"lease", 100, 100, 1, ""},
		{"lease", 100, 99, 1, "only 99 of 100 calls"},
		{"lease-over", 50_000, 11_000, 100, ""},
		{"lease-over", 50_000, 11_002, 100, "the limit grants"},
		{"denied", 100, 0, 1, "none of 100"},
	} {
		l, _ := libraryLoadNamed(test.load)
		counted := tally{Decisions: test.decisions, Allowed: test.allowed}
		counted.BySource[limiter.SourceStore] = test.stored
		err := l.check(counted, time.Second)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: error %v", test, err)
		}
	}
}

func TestDegradedDecisionFailsLoad(t *testing.T) {
	timeout := errors.New("timeout")
	client := libraryClient{allow: func(context.Context, string) (bool, limiter.Source, error) {
		return true, limiter.SourceLocal, timeout
	}}
	if _, _, err := libraryLoads[0].callFor(t.Context(), client, newKeyList(2), time.Hour); !errors.Is(err, timeout) {
		t.Errorf("error %v, want that of the decision", err)
	}
}

func TestOutagePhases(t *testing.T) {
	times := outageTimes{stopped: 100, opened: 200, continued: 300}
	calls := [][]pacedCall{
		{{10, 11, true}, {99, 101, true}, {110, 115, false}, {210, 211, false}, {310, 311, false}, {350, 352, true}},
		{{20, 25, false}, {198, 204, false}, {220, 223, false}, {340, 341, true}},
	}
	var got outageSample
	want := outageSample{Opened: 100, WaitedP50: 5, WaitedP99: 6, OpenP50: 1, OpenP99: 3, Back: 41, DegradedBeforeStop: 0.5}
	if err := got.summarize(calls, times); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if err := new(outageSample).summarize([][]pacedCall{calls[0][:4]}, times); err == nil {
		t.Error("an outage without an end was accepted")
	}
}

func TestLibraryReport(t *testing.T) {
	p, err := parsePlan(strings.Fields("library -rounds 1 -loads keys,lease,outage,memory"), "")
	if err != nil {
		t.Fatal(err)
	}
	sample := func(cpu time.Duration, source limiter.Source, storeCalls int64) []librarySample {
		s := callsSample{tally{Decisions: 1000, Allowed: 1000}, time.Second, cpu, 2 * cpu}
		s.BySource[source] = 1000
		return []librarySample{{s, 750 * cpu, 250 * cpu, storeCalls}}
	}
	r := libraryResults{
		compared: map[libraryRow][]librarySample{
			{"keys", ourLibrary}:  sample(4*time.Microsecond, limiter.SourceStore, 1000),
			{"keys", redisRate}:   sample(40*time.Microsecond, limiter.SourceStore, 1000),
			{"lease", ourLibrary}: sample(time.Microsecond, limiter.SourceLease, 20),
			{"lease", redisRate}:  sample(50*time.Microsecond, limiter.SourceStore, 1000),
		},
		outages: []outageSample{{WaitedP99: 8 * time.Millisecond, Late: footprint{1 << 20, 1}, Back: time.Second}},
		memory:  []memorySample{{Before: 5 << 20, Peak: 70 << 20}},
	}
	report := formatLibrary(bench{plan: p}, r)
	for _, want := range []string{
		"| keys | limiter | 1000 | 4.00 | 8.00 | 3.000 | 1.000 | 4.000 |\n",
		"| lease | limiter | 1000 | 0.00% | 100.00% | 0.00% | 50.0 |\n",
		"| keys | CPU per decision, ratio to redis_rate | 0.100 [0.100..0.100] | at most 0.15 | met |\n",
		"| lease | CPU per decision, ratio to redis_rate | 0.020 [0.020..0.020] | under 0.02 | MISSED |\n",
		"| lease | decisions per store call | 50.00 [50.00..50.00] | at least 50 | met |\n",
		"| outage | p99 until the breaker opens, ms | 8.00 [8.00..8.00] | at most 7 | MISSED |\n",
		"| outage | growth of the heap, KiB | 1024.00 [1024.00..1024.00] | at most 256 | MISSED |\n",
		"| memory | growth of peak RSS, MiB | 65.00 [65.00..65.00] | at most 64 | MISSED |\n",
		"\nTargets: 5 of 9 met.\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in\n%s", want, report)
		}
	}
}

// The load outage is left out: with its timeout of 5 ms it needs a machine that keeps up.
func TestLibraryMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	profile := filepath.Join(t.TempDir(), "cpu")
	arguments := strings.Fields("library -loads keys,lease-over,memory -rounds 1 -seconds 0.05 -keys 1000 -distinct 1000")
	arguments = append(arguments, "-cpuprofile", profile, "-dir", t.TempDir(), "-client-cores", "0")
	var report strings.Builder
	if err := run(t.Context(), arguments, "", &report, t.Output()); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + report.String())
	if text := report.String(); !strings.Contains(text, " of 4 met.") || strings.Contains(text, "NaN") {
		t.Error("a figure is missing")
	}
	if _, err := os.Stat(profile + ".keys.1.pprof"); err != nil {
		t.Error(err)
	}
}
