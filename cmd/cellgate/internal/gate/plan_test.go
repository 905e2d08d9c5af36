package gate_test

import (
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/limiter"
)

func TestDefaultFailureMode(t *testing.T) {
	file, err := rules.Parse("f", []byte(`
domain: d
descriptors:
  - {key: plain, rate_limit: &limit {unit: day, requests_per_unit: 1}}
  - {key: two, rate_limit: *limit, metadata: {cellserver: {limits: [{count: 1, period: 1h}]}}}
  - {key: local, rate_limit: *limit, metadata: {cellserver: {on_failure: local, limits: [{count: 1, period: 1h}]}}}
  - {key: open, rate_limit: *limit, metadata: {cellserver: {on_failure: open}}}
  - {key: unlimited, rate_limit: {unlimited: true}}
`))
	if err != nil {
		t.Fatal(err)
	}
	set, err := rules.Compile([]*rules.File{file}, false)
	if err != nil {
		t.Fatal(err)
	}
	set.UseFailureMode(limiter.FailClosed)

	for key, want := range map[string]limiter.FailureMode{
		"plain": limiter.FailClosed, "two": limiter.FailClosed, "unlimited": limiter.FailClosed,
		"no rule": limiter.FailClosed, "local": limiter.FailLocal, "open": limiter.FailOpen,
	} {
		entries := []rules.Entry{{Key: key, Value: "v"}}
		statuses, err := gate.Plan(set, gate.Options{}, &gate.Request{Domain: "d", Descriptors: []gate.Descriptor{
			{Entries: entries}, {Entries: entries, Override: &gate.Override{Count: 1, Unit: "DAY"}},
		}})
		if err != nil || len(statuses[1].Uses) != 1 {
			t.Fatalf("%s: %+v, %v", key, statuses, err)
		}
		for _, use := range append(statuses[0].Uses, statuses[1].Uses...) {
			if use.Limit.OnFailure != want {
				t.Errorf("%s: %v has the failure mode %v, want %v", key, use.Limit, use.Limit.OnFailure, want)
			}
		}
	}
}
