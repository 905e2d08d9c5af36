package main

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Redis has no CL.THROTTLE, so the Limiter decides in process.
func TestDegradedDecisionFails(t *testing.T) {
	b, store := smallBench(t), startRedis(t)
	tree, err := b.openCheckout(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = b.startLibrary(t.Context(), tree, job{Interface: "go", Call: ruleCall, URL: "redis://" + testenv.Address(store.port)}, store)
	if err == nil || !strings.Contains(err.Error(), "the store did not allow") {
		t.Errorf("error %v, want that of a decision without the store", err)
	}
}

func TestParseDecisions(t *testing.T) {
	const metrics = "# TYPE cellgate_decisions_total counter\ncellgate_decisions_total{result=\"allowed\",source=\"local\"} 250000\n" +
		"cellgate_decisions_total{result=\"allowed\",source=\"store\"} 1e+06\nother{source=\"store\"} 7\n"
	if got, err := parseDecisions(metrics); err != nil || got != (decisions{all: 1_250_000, inProcess: 250_000}) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := parseDecisions("other 1\n"); err == nil {
		t.Error("metrics without decisions were accepted")
	}
}
