package promlimit_test

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/promlimit"
)

func TestPolicies(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	l, err := limiter.New(limiter.Config{Observer: o})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	api := limiter.Policy{Name: "api", Fallback: []limiter.Limit{{Count: 9, Period: time.Hour}}}
	l.Check(t.Context(), "acme", api)
	l.Charge(t.Context(), "acme", api, 1)

	blocked := []limiter.Status{status("api", limiter.SourceStore, true)}
	o.ObserveDecision(t.Context(), limiter.Decision{Blocked: true, Source: limiter.SourceStore, Limits: blocked}, 0)
	exemptInOutage := limiter.Decision{Allowed: true, Decisive: -1, Source: limiter.SourceLocal, Err: errStore}
	o.ObserveDecision(t.Context(), exemptInOutage, 0)

	expect(t, o, "decisions_total", map[string]float64{"api/fallback allowed local": 1, "api blocked store": 1})
	expect(t, o, "store_errors_total", map[string]float64{"": 1})
}
