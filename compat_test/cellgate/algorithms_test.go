package cellgate_test

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// TestCellgateAlgorithmsInTheStore: two instances share each kind of limit, and the store decides.
func TestCellgateAlgorithmsInTheStore(t *testing.T) {
	t.Parallel()
	store := harness.StartSingleStore(t)
	flags := []string{"--store", store.URL(), harness.LongStoreTimeout, "--rules", harness.WriteGateRules(t, `domain: api
descriptors:
  - {key: sliding, rate_limit: &two {unit: year, requests_per_unit: 2}, metadata: {cellserver: {algorithm: sliding}}}
  - {key: log, rate_limit: *two, metadata: {cellserver: {algorithm: log}}}
  - {key: zoned, rate_limit: *two, metadata: {cellserver: {calendar: year, zone: Pacific/Chatham}}}
  - {key: monthly, rate_limit: {unit: month, requests_per_unit: 100}}
`)}
	environment := []string{"USE_CALENDAR_MONTH_RATE_LIMIT=true"}
	first, second := harness.StartCellgateWithEnv(t, environment, flags...), harness.StartCellgateWithEnv(t, environment, flags...)
	grpcClient(first).wantVerdicts("+", "sliding=a", "log=a", "zoned=a", "monthly=a")
	for _, descriptor := range []string{"sliding=a", "log=a", "zoned=a"} {
		grpcClient(second).wantVerdicts("+-", descriptor, "monthly=a")
	}
	keys := store[0].Do(t, "KEYS", "*")
	for _, want := range []string{"sliding=a}:s/365d", "log=a}:l/365d", "zoned=a}:w/year@Pacific/Chatham"} {
		if !strings.Contains(keys, "gate:{api:"+want) {
			t.Errorf("the store lacks %s: %s", want, keys)
		}
	}
	if page := first.DebugPage("/rlconfig"); !strings.Contains(page, "100 per calendar month, window") {
		t.Errorf("/rlconfig has no calendar month:\n%s", page)
	}
}
