package main

import (
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/internal/testenv"
)

func TestGatePlan(t *testing.T) {
	for arguments, want := range map[string]string{
		"cellgate -loads one,keys":    `"keys"`,
		"cellgate -distinct 0":        "-distinct",
		"cellgate -rate 0":            "-rate",
		"cellgate -store-timeout -1s": "-store-timeout",
	} {
		if _, err := parsePlan(strings.Fields(arguments), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one that names %s", arguments, err, want)
		}
	}
}

func TestGateReplyChecks(t *testing.T) {
	const matched = `"statuses": [{"code": "OK", "currentLimit": {"requestsPerUnit": 1}}]`
	for _, test := range []struct {
		reply                   string
		limited, allowed, valid bool
	}{
		{`{"overallCode": "OK", ` + matched + `}`, false, true, true},
		{`{"overallCode": "OVER_LIMIT", ` + matched + `}`, true, false, true},
		{`{"overallCode": "OVER_LIMIT", ` + matched + `}`, false, false, false},
		{`{"overallCode": "OK", "statuses": [{"code": "OK"}]}`, false, false, false},
		{`{` + matched + `}`, true, false, false},
	} {
		var response rlsv3.RateLimitResponse
		if err := protojson.Unmarshal([]byte(test.reply), &response); err != nil {
			t.Fatal(err)
		}
		encoded, _ := proto.Marshal(&response)
		allowed, err := gateRequest{descriptors: 1, limited: test.limited}.check(encoded)
		if allowed != test.allowed || (err == nil) != test.valid {
			t.Errorf("%+v: got %t, %v", test, allowed, err)
		}
	}
}

func TestFloodKeysAreDistinct(t *testing.T) {
	const calls = 5000
	script, seen := withLimited(newKeys(3*calls)), map[string]bool{}
	for caller := range manyCallers {
		for n, more := 0, true; more; n++ {
			var request gateRequest
			if request, more = script(caller, n); more {
				seen[string(request.encoded)] = true
			}
		}
	}
	if len(seen) != calls+1 {
		t.Errorf("%d distinct requests, want %d and the limited one", len(seen), calls)
	}
}

func TestParseDecisions(t *testing.T) {
	const metrics = "# TYPE cellgate_decisions_total counter\ncellgate_decisions_total{result=\"allowed\",source=\"local\"} 250000\n" +
		"cellgate_decisions_total{result=\"allowed\",source=\"store\"} 1e+06\nother{source=\"store\"} 7\n"
	if got, err := parseDecisions(metrics); err != nil || got != (gateDecisions{all: 1_250_000, byStore: 1_000_000}) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := parseDecisions("other 1\n"); err == nil {
		t.Error("metrics without decisions were accepted")
	}
}

func TestGateReport(t *testing.T) {
	p := plan{mode: mode{rounds: 1}, gate: gatePlan{reference: "ratelimit"}}
	sample := func(cpu, p99 time.Duration, notByStore float64) []gateSample {
		calls := gateCalls{Calls: 1000, Took: time.Second, P99: p99, P999: p99, Limited: 500, LimitedAllowed: 101}
		return []gateSample{{calls, 900 * cpu, 100 * cpu, 0, notByStore, 149e6}}
	}
	report := formatGate(bench{plan: p}, gateResults{
		compared: map[gateRow][]gateSample{
			{"one", gateSetup{service: ourGate}}:     sample(41*time.Microsecond, 2*time.Millisecond, 0.02),
			{"one", gateSetup{service: theirGate}}:   sample(100*time.Microsecond, 8*time.Millisecond, 0),
			{"exact", gateSetup{ourGate, manyRules}}: sample(44*time.Microsecond, 0, 0),
			{"exact", gateSetup{ourGate, fewRules}}:  sample(40*time.Microsecond, 0, 0),
		},
		stopped: map[string][]gateSample{floodLoad: sample(0, 12*time.Millisecond, 1)},
	})
	for _, want := range []string{
		"| one | CPU per call, ratio to ratelimit | 0.410 [0.410..0.410] | at most 0.4 | MISSED |\n",
		"| one | p99, ratio to ratelimit | 0.250 [0.250..0.250] | at most 0.5 | met |\n",
		"| one | not decided by the store, % | 2.00 [2.00..2.00] | under 1 | MISSED |\n",
		"| exact | CPU per call, ratio of 10000 rules to 10 | 1.10 [1.10..1.10] | at most 1.2 | met |\n",
		"| flood | calls allowed on the limit | 101.00 [101.00..101.00] | at most 100 | MISSED |\n",
		"\nTargets: 5 of 8 met.\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in\n%s", want, report)
		}
	}
}

// The loads with many rules are left out: they differ in their file, and are slow to start.
func TestGateMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	arguments := strings.Fields("cellgate -loads three,flood -rounds 1 -seconds 0.05 -keys 100 -distinct 1000")
	var report strings.Builder
	if err := run(t.Context(), append(arguments, "-dir", t.TempDir(), "-client-cores", "0"), "", &report, t.Output()); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + report.String())
	if text := report.String(); !strings.Contains(text, "| flood | peak RSS") || strings.Contains(text, "NaN") {
		t.Error("a figure is missing")
	}
}
