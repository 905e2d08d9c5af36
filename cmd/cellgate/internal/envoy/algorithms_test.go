package envoy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

const algorithms = `
domain: shop
descriptors:
  - {key: sliding, rate_limit: &two {unit: minute, requests_per_unit: 2}, metadata: {cellserver: {algorithm: sliding}}}
  - {key: log, rate_limit: *two, metadata: {cellserver: {algorithm: log, period: 5m}}}
  - {key: week, rate_limit: *two, metadata: {cellserver: {calendar: week, zone: Asia/Tokyo}}}
  - {key: monthly, rate_limit: {unit: month, requests_per_unit: 2}}
`

func newAlgorithmsService(t *testing.T, answers settings.Answers) *Service {
	g := gatetest.New(t, gate.Config{}, algorithms)
	return &Service{Gate: g.Gate, Metrics: g.Metrics, Answers: answers}
}

// The calls are 10, 20 and 30 seconds into Saturday, 2000-01-01 in UTC.
func TestStatusOfEachAlgorithm(t *testing.T) {
	for _, c := range []struct{ key, unit, first, second, refused string }{
		{"sliding", `"MINUTE"`, "110s", "100s", "60s"},
		{"log", `"MINUTE","unitMultiplier":5`, "300s", "300s", "280s"},
		{"week", `"WEEK"`, "140390s", "140380s", "140370s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newAlgorithmsService(t, settings.Answers{})
			for _, want := range []string{
				`"code":"OK","limitRemaining":1,"durationUntilReset":"` + c.first,
				`"code":"OK","durationUntilReset":"` + c.second,
				`"code":"OVER_LIMIT","durationUntilReset":"` + c.refused,
			} {
				time.Sleep(10 * time.Second)
				wantJSON(t, s.ask(t, of(c.key)).Statuses[0], `{"currentLimit":{"requestsPerUnit":2,"unit":`+c.unit+`},`+want+`"}`)
			}
		})
	}
}

func TestCalendarMonths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2024, time.February, 28, 0, 0, 0, 0, time.UTC)))
		s := newAlgorithmsService(t, settings.Answers{LimitHeader: "L", RemainingHeader: "R", ResetHeader: "T"})
		if err := s.Gate.Rules().UseCalendarMonths(); err != nil {
			t.Fatal(err)
		}
		response := s.ask(t, of("monthly"))
		wantJSON(t, response.Statuses[0],
			`{"code":"OK","currentLimit":{"requestsPerUnit":2,"unit":"MONTH"},"limitRemaining":1,"durationUntilReset":"172800s"}`)
		if got := headersOf(response); got != "L: 2\nR: 1\nT: 172800" {
			t.Errorf("got %q", got)
		}

		// An override of one month shares the rule's counter. The year has 308 days left.
		for limit, want := range map[string]string{
			`{"requestsPerUnit":5,"unit":"MONTH"}`:                     `"limitRemaining":3,"durationUntilReset":"172800s"`,
			`{"requestsPerUnit":5,"unit":"MONTH","unitMultiplier":12}`: `"limitRemaining":4,"durationUntilReset":"26611200s"`,
		} {
			request := strings.Replace(of("monthly"), `{"entries"`, `{"limit":`+limit+`,"entries"`, 1)
			wantJSON(t, s.ask(t, request).Statuses[0], `{"code":"OK","currentLimit":`+limit+`,`+want+`}`)
		}
	})
}
