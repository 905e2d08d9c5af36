package process_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestRefusalsAreLogged: the lines add up to the refusals that a client has seen while the log was on.
func TestRefusalsAreLogged(t *testing.T) {
	t.Parallel()
	p := startWithUsagePolicies(t, "--log-format", "json")
	client := harness.GoRedis(t, p, func(o *redis.Options) { o.DB = 2 })
	sendAll(t, p, "CL.THROTTLE before 0 1 1 2", "CONFIG SET log-refusals yes loglevel warning")
	want, calls := map[string]int{}, client.Pipeline()
	for i := range 300 {
		name := fmt.Sprintf(nameForms[i%len(nameForms)], i)
		for range 6 {
			for _, call := range []string{"CL.THROTTLE @ 1 1 3600", "CL.CHECK @ ban 1", "CL.CHECK @ trial 1", "CL.CHECK @ bucket:pro 1", "CL.PROBE @ 1 1 3600"} {
				calls.Do(t.Context(), wordsOf(strings.ReplaceAll(call, "@", name))...)
			}
		}
		calls.Do(t.Context(), "CL.ASSIGN", name, "BLOCK")
		calls.Do(t.Context(), "CL.CHECK", name, "two", 1)
		for line, count := range map[string]int{"limit||1/1h burst 2": 4, "limit|ban n|3/1d log": 1, "ban|ban|": 2, "shadow|trial n|": 5, "limit|bucket n|5/1h": 1, "block||": 1} {
			want[describe.Name(name)+"|2|"+line] = count
		}
	}
	if _, err := calls.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	sendAll(t, p, "CONFIG SET log-refusals no", "CL.THROTTLE after 0 1 1 2")
	p.Stop(syscall.SIGTERM)
	got := map[string]int{}
	for text := range strings.Lines(p.Stdout) {
		var line struct {
			Caller, Reason, Limit, Rule string
			Count, DB                   int
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(text, err)
		}
		if line.Count > 0 {
			got[fmt.Sprintf("%s|%d|%s|%s|%s", line.Caller, line.DB, line.Reason, line.Limit, line.Rule)] += line.Count
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d lines, want %d: %.2000s", len(got), len(want), fmt.Sprint(got))
	}
}

func TestRefusalsOfCellgateAreLogged(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p := harness.Start(t, "--log-refusals", "yes")
	rules := harness.WriteGateRules(t, "domain: shop\ndescriptors:\n  - key: user\n    rate_limit: {unit: year, requests_per_unit: 1}\n")
	gate := harness.StartCellgate(t, "--rules", rules, "--store", "redis://"+p.Address, "--store-timeout", "1m")
	for range 2 {
		harness.AskGate("POST", "http://"+gate.HTTP+"/json", `{"domain":"shop","descriptors":[{"entries":[{"key":"user","value":"acme"}]}]}`)
	}
	p.Stop(syscall.SIGTERM)
	if !regexp.MustCompile(`Refused calls caller="gate:.*acme.*" count=1 `).MatchString(p.Stdout) {
		t.Error(p.Stdout)
	}
}
