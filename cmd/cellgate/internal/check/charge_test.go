package check

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const costs = `
domain: site
descriptors:
  - {key: calls, rate_limit: {unit: hour, requests_per_unit: 12}}
  - {key: rows, rate_limit: {unit: hour, requests_per_unit: 100}}
  - key: tokens
    rate_limit: {name: tokens, unit: hour, requests_per_unit: 1000}
    metadata: {cellserver: {overdraw: false}} # which is for Envoy's hits
  - {key: staff, rate_limit: {unlimited: true, replaces: [{name: tokens}]}}
check:
  descriptors:
    - entries: [{key: calls, header: X-User}]
    - {when: {path: /export}, entries: [{key: calls, header: X-User}], cost: 10}
    - {when: {path: /rows}, entries: [{key: rows, header: X-User}], cost: header}
    - {when: {path: /look}, entries: [{key: rows, header: X-User}], cost: 0}
    - {when: {path: /chat}, entries: [{key: tokens, header: X-User}], cost: Response}
    - entries: [{key: staff, header: X-Staff}]
`

func ofAda(uri string, costs ...string) []string {
	headers := append(get("203.0.113.1", uri), "X-User", "ada")
	for _, cost := range costs {
		headers = append(headers, rules.CostHeader, cost)
	}
	return headers
}

var afterRemaining = regexp.MustCompile(`;t=3600;a=\d+;w=3600`)

// leaves requires a status from /check, and what remains of each limit.
func (f fixture) leaves(t *testing.T, status int, want string, headers []string) {
	t.Helper()
	if got := afterRemaining.ReplaceAllString(f.want(t, status, "/check", headers...).Get("RateLimit"), ""); got != want {
		t.Errorf("%q: got %s, want %s", headers, got, want)
	}
}

func (f fixture) charge(t *testing.T, status int, headers []string) {
	t.Helper()
	r, w := httptest.NewRequest("POST", "/charge", nil), httptest.NewRecorder()
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	if f.Charge(w, r); w.Code != status {
		t.Fatalf("%q: got %d %s, want %d", headers, w.Code, w.Body, status)
	}
}

func withCosts(t *testing.T, test func(*testing.T, fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		f.gate.Load(t, costs)
		test(t, f)
	})
}

func TestCostKnownBeforehand(t *testing.T) {
	withCosts(t, func(t *testing.T, f fixture) {
		f.leaves(t, 200, `"calls";r=11, "rows";r=40`, ofAda("/rows", "60"))
		f.leaves(t, 429, `"calls";r=11, "rows";r=40`, ofAda("/rows", "41"))
		f.leaves(t, 429, `"calls";r=11, "rows";r=40`, ofAda("/rows", strings.Repeat("9", 30)))
		f.leaves(t, 200, `"calls";r=10, "rows";r=40`, ofAda("/look", "7"))
		f.leaves(t, 200, `"calls";r=9`, ofAda("/", "0"))
	})
}

func TestSpellingAvoidsNoCost(t *testing.T) {
	for _, uri := range []string{"/export", "/EXPORT/"} {
		withCosts(t, func(t *testing.T, f fixture) {
			f.want(t, 200, "/check", ofAda(uri)...)
			f.leaves(t, 200, `"calls";r=0`, ofAda("/"))
		})
	}
}

func TestCostOfTheResponse(t *testing.T) {
	withCosts(t, func(t *testing.T, f fixture) {
		f.leaves(t, 200, `"calls";r=11, "tokens";r=1000`, ofAda("/chat", "5"))
		f.charge(t, 204, ofAda("/chat", "600"))
		f.charge(t, 204, ofAda("/chat", "0"))
		f.charge(t, 204, ofAda("/rows"))
		f.charge(t, 204, append(ofAda("/chat", "300"), "X-Staff", "1"))
		f.leaves(t, 200, `"calls";r=10, "tokens";r=400`, ofAda("/chat"))
		f.charge(t, 204, ofAda("/CHAT", "600"))
		f.leaves(t, 429, `"calls";r=10, "tokens";r=0`, ofAda("/chat"))

		want := []string{`{result="allowed",source="local"} 2`, `{result="refused",source="local"} 1`}
		if got := f.gate.Scrape("cellgate_decisions_total"); !slices.Equal(got, want) || f.log.Len() > 0 {
			t.Errorf("got %q; the log has %q", got, f.log)
		}
	})
}

func TestDecimalCostIsRoundedUp(t *testing.T) {
	for cost, left := range map[string]string{"600.0": "400", "600.25": "399", "6.0E2": "400", "5e-05": "999", "0.0": "1000"} {
		withCosts(t, func(t *testing.T, f fixture) {
			f.charge(t, 204, ofAda("/chat", cost))
			f.leaves(t, 200, `"calls";r=11, "tokens";r=`+left, ofAda("/chat"))
		})
	}
	withCosts(t, func(t *testing.T, f fixture) {
		f.leaves(t, 200, `"calls";r=11, "rows";r=39`, ofAda("/rows", "60.5"))
		f.leaves(t, 429, `"calls";r=11, "rows";r=39`, ofAda("/rows", "1e999"))
	})
}

func TestAgeOfACost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gatetest.StoreDown(t))
		f.gate.Load(t, strings.Replace(costs, "overdraw: false", "policy: ai", 1))
		time.Sleep(time.Minute)
		f.charge(t, 204, ofAda("/chat", "100.0; ago=59999.5"))
		f.charge(t, 204, ofAda("/chat", "200;AGO=0"))
		f.charge(t, 204, ofAda("/chat", "400; ago=60001")) // in the hour before
		for _, cost := range []string{
			"5;", "5; ago", "5; ago=", "5; ago=-1", "5; ago=1,5", "5; ago=1s", "5; age=1", "5; ago=1; ago=1", "; ago=1",
			"5; ago=1767268800000", "5; ago=" + strings.Repeat("9", 30),
		} {
			f.charge(t, 400, ofAda("/chat", cost))
		}
		if got := f.want(t, 200, "/check", ofAda("/chat")...).Get("RateLimit"); !strings.Contains(got, `"ai/fallback";r=700;`) {
			t.Error(got)
		}
	})
	withCosts(t, func(t *testing.T, f fixture) {
		f.charge(t, 400, ofAda("/chat", "5; ago=1"))
		f.leaves(t, 200, `"calls";r=11, "tokens";r=1000`, ofAda("/chat"))
		if !strings.Contains(f.log.String(), `cost="5; ago=1"`) {
			t.Errorf("the log has %q", f.log)
		}
	})
}

func TestBadCostIsReported(t *testing.T) {
	for logged, lines := range map[string][]string{
		"none": nil, `""`: {""}, "-5": {"-5"}, "+5": {"+5"}, "1,5": {"1,5"}, "NaN": {"NaN"}, "0x10": {"0x10"}, `"5, 5"`: {"5, 5"}, `"2 lines"`: {"0", "5"},
	} {
		withCosts(t, func(t *testing.T, f fixture) {
			f.leaves(t, 200, `"calls";r=11, "rows";r=99`, ofAda("/rows", lines...))
			f.charge(t, 400, ofAda("/chat", lines...))
			f.leaves(t, 200, `"calls";r=10, "tokens";r=1000`, ofAda("/chat"))
			got := f.gate.Scrape("cellgate_misconfigured_requests_total")
			if !slices.Equal(got, []string{`{reason="bad_cost"} 2`}) || strings.Count(f.log.String(), " cost="+logged+"\n") != 1 {
				t.Errorf("%q: got %q; the log has %q", lines, got, f.log)
			}
		})
	}
}
