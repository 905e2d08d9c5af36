package cellgate_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const everyAlgorithm = `domain: api
descriptors:
  - {key: bucket, rate_limit: {unit: year, requests_per_unit: 1}, metadata: {cellserver: {burst: 3, period: 1d1ms}}}
  - {key: window, rate_limit: &three {unit: year, requests_per_unit: 3}}
  - {key: sliding, rate_limit: *three, metadata: {cellserver: {algorithm: sliding}}}
  - {key: log, rate_limit: *three, metadata: {cellserver: {algorithm: log}}}
  - {key: calendar, rate_limit: *three, metadata: {cellserver: {calendar: year, zone: Europe/Berlin}}}
  - {key: billing, rate_limit: *three, metadata: {cellserver: {calendar: month:15}}}
  - {key: low, rate_limit: *three, metadata: {cellserver: {headroom: 0.3}}}
  - {key: trial, shadow_mode: true, rate_limit: {unit: year, requests_per_unit: 0}}
  - {key: never, rate_limit: {unit: year, requests_per_unit: 0}}
`

func TestCellgateExplainsUsage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t)
	flags := []string{"--rules=" + harness.WriteGateRules(t, everyAlgorithm), "--store=" + store[0].URL()}
	g := harness.StartCellgate(t, append(flags, harness.LongStoreTimeout)...)

	// This user can change nothing.
	store.AddUser(t, "~gate:* +cl.inspect +cl.pprobe")
	about := func(descriptors ...string) []string {
		return append([]string{flags[0], "--store=" + harness.StoreURL("redis", harness.AppUser, harness.AppPassword, store[0].Address)}, descriptors...)
	}
	const passes = "The next such request passes.\n"
	for _, key := range []string{"bucket", "window", "sliding", "log", "calendar", "billing"} {
		grpcClient(g).wantVerdicts("++", key+"=ada")
		harness.WantExplained(t, about(key+"=ada"), "  usage  2 of 3 used, 1 remaining, reset in WAIT\n"+passes)
		status, body := harness.AskGate(http.MethodPost, "http://"+g.HTTP+"/json", fmt.Sprintf(
			`{"domain": "api", "descriptors": [{"entries": [{"key": %q, "value": "ada"}], "hitsAddend": 5}]}`, key))
		if status != http.StatusTooManyRequests {
			t.Fatalf("%d %s", status, body)
		}
		harness.WantExplained(t, about(key+"=ada"), "  usage  7 of 3 used, 0 remaining, reset in WAIT; the request does not fit\n"+
			"The next such request is refused by "+key+", for another WAIT.\n")
	}
	grpcClient(g).wantVerdicts("++-", "low=ada")
	harness.WantExplained(t, about("low=ada"), "2 of 3 used, 1 remaining", "refused by low")
	grpcClient(g).wantVerdicts("++", "window=bob")
	harness.WantExplained(t, about("window=bob", "window=bob"), "refused by window")
	harness.WantExplained(t, about("window=new", "trial=ada"), "  usage  0 of 3 used, 3 remaining\n", passes)
	harness.WantExplained(t, about("never=ada"), "refused by never, and waiting does not help")

	if got, code := harness.Explain(t, nil, flags[0], storeThatIsDown(t), "window=ada"); code != 1 || !strings.Contains(got, "cannot use the store") {
		t.Errorf("without its store: exit code %d and %s", code, got)
	}
}

func TestCellgateExplainsUsageInACluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	flags := []string{"--rules=" + harness.WriteGateRules(t, yearlyRules(3, "user")), "--store=" + harness.StartClusterStore(t)[0].URL()}
	var users []string
	for i := range 12 {
		users = append(users, fmt.Sprint("user=", i))
	}
	grpcClient(harness.StartCellgate(t, append(flags, harness.LongStoreTimeout)...)).wantVerdicts("+", users...)
	if got, _ := harness.Explain(t, nil, append(flags, users...)...); strings.Count(got, "1 of 3 used") != len(users) {
		t.Errorf("got %s", got)
	}
}
