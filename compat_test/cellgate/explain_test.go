package compat_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

var explainedWait = regexp.MustCompile(`(in|another) (\d+[dhms])+`)

// explain runs cellgate explain, and returns its output, with WAIT for each time, and its exit code.
func explain(t *testing.T, environment []string, arguments ...string) (string, int) {
	t.Helper()
	g := launchGate(t, cellgateBinary(t), environment, append([]string{"explain"}, arguments...)...)
	code := g.exitCode()
	return explainedWait.ReplaceAllString(g.log(), "$1 WAIT"), code
}

// wantExplained requires that explain succeeds, and that its output has each text.
func wantExplained(t *testing.T, arguments []string, texts ...string) {
	t.Helper()
	got, code := explain(t, nil, arguments...)
	for _, text := range texts {
		if code != 0 || !strings.Contains(got, text) {
			t.Errorf("explain %q: want %q, got exit code %d and\n%s", arguments, text, code, got)
		}
	}
}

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
	store := startSingleStore(t)
	flags := []string{"--rules=" + writeGateRules(t, everyAlgorithm), "--store=" + store[0].url()}
	g := startCellgate(t, append(flags, longStoreTimeout)...)

	// This user can change nothing.
	store.addUser(t, "~gate:* +cl.inspect +cl.pprobe")
	about := func(descriptors ...string) []string {
		return append([]string{flags[0], "--store=" + storeURL("redis", appUser, appPassword, store[0].address)}, descriptors...)
	}
	const passes = "The next such request passes.\n"
	for _, key := range []string{"bucket", "window", "sliding", "log", "calendar", "billing"} {
		g.client().wantVerdicts("++", key+"=ada")
		wantExplained(t, about(key+"=ada"), "  usage  2 of 3 used, 1 remaining, reset in WAIT\n"+passes)
		status, body := askGate(http.MethodPost, "http://"+g.http+"/json", fmt.Sprintf(
			`{"domain": "api", "descriptors": [{"entries": [{"key": %q, "value": "ada"}], "hitsAddend": 5}]}`, key))
		if status != http.StatusTooManyRequests {
			t.Fatalf("%d %s", status, body)
		}
		wantExplained(t, about(key+"=ada"), "  usage  7 of 3 used, 0 remaining, reset in WAIT; the request does not fit\n"+
			"The next such request is refused by "+key+", for another WAIT.\n")
	}
	g.client().wantVerdicts("++-", "low=ada")
	wantExplained(t, about("low=ada"), "2 of 3 used, 1 remaining", "refused by low")
	g.client().wantVerdicts("++", "window=bob")
	wantExplained(t, about("window=bob", "window=bob"), "refused by window")
	wantExplained(t, about("window=new", "trial=ada"), "  usage  0 of 3 used, 3 remaining\n", passes)
	wantExplained(t, about("never=ada"), "refused by never, and waiting does not help")

	if got, code := explain(t, nil, flags[0], storeThatIsDown(t), "window=ada"); code != 1 || !strings.Contains(got, "cannot use the store") {
		t.Errorf("without its store: exit code %d and %s", code, got)
	}
}

func TestCellgateExplainsUsageInACluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	flags := []string{"--rules=" + writeGateRules(t, yearlyRules(3, "user")), "--store=" + startClusterStore(t)[0].url()}
	var users []string
	for i := range 12 {
		users = append(users, fmt.Sprint("user=", i))
	}
	startCellgate(t, append(flags, longStoreTimeout)...).client().wantVerdicts("+", users...)
	if got, _ := explain(t, nil, append(flags, users...)...); strings.Count(got, "1 of 3 used") != len(users) {
		t.Errorf("got %s", got)
	}
}
