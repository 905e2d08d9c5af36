package rules

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter"
)

// The page on the notation begins with one limit, written in five ways.
func TestEachWayInTheManualIsTheSameLimit(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/rules.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "\n## ")
	ways := regexp.MustCompile("(?m)^\\|.*\\|.*\\| `([^`]+)`.*\\|$").FindAllStringSubmatch(table, -1)
	if len(ways) != 5 {
		t.Fatalf("the table has %d ways", len(ways))
	}
	throttle := func(burst, count, periodMs int64) string {
		rule := keyrule.Rule{Burst: burst, Count: count, PeriodMs: periodMs}
		return "CL.THROTTLE key " + strings.Join(keyrule.Words(rule.InSeconds()), " ")
	}
	same := func(way string, lim limiter.Limit) {
		t.Helper()
		if got := throttle(lim.Burst, lim.Count, lim.Period.Milliseconds()); got != ways[4][1] || lim.Algorithm != limiter.GCRA {
			t.Errorf("%s is %s, with the algorithm %v", way, got, lim.Algorithm)
		}
	}

	policies, err := policy.Parse("policies.conf", ways[0][1])
	if err != nil {
		t.Fatal(err)
	}
	rule := policies.Policy([]byte("api")).Limits[0].Rule
	if got := throttle(rule.Burst, rule.Count, rule.Period.Milliseconds()); got != ways[4][1] || rule.Window {
		t.Errorf("the policy is %s", rule)
	}

	lim, err := limiter.ParseRule(strings.Trim(ways[1][1], `"`))
	if err != nil {
		t.Fatal(err)
	}
	same(ways[1][1], lim)
	if want := fmt.Sprintf("Limit{Count: %d, Period: time.Minute, Burst: %d}", lim.Count, lim.Burst); ways[2][1] != want {
		t.Errorf("got %s, want %s", ways[2][1], want)
	}

	for rule := range compile(t, "domain: d\ndescriptors: [{key: k, "+ways[3][1]+"}]").Rules() {
		same(ways[3][1], rule.Limits[0].Limit)
	}
}
