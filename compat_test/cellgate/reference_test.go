//go:build ratelimit

// These tests compare cellgate with envoyproxy/ratelimit on Redis:
//
//	CELLSERVER_RATELIMIT=/path/ratelimit go test -tags ratelimit -run TestCellgateBeside ./compat_test/cellgate

package cellgate_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/redis/go-redis/v9"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// runtimeWith returns the variables that name a new folder with one rule file.
func runtimeWith(t *testing.T, rules string) []string {
	t.Helper()
	root := t.TempDir()
	folder := filepath.Join(root, "ratelimit", "config")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "rules.yaml"), []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"RUNTIME_ROOT=" + root, "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false", "USE_STATSD=false"}
}

// startReference starts envoyproxy/ratelimit and waits until it serves.
func startReference(t *testing.T, redisAddress string, environment []string) *harness.Gate {
	t.Helper()
	program := os.Getenv("CELLSERVER_RATELIMIT")
	if program == "" {
		t.Fatal("CELLSERVER_RATELIMIT must name the binary of envoyproxy/ratelimit")
	}
	g := harness.LaunchGate(t, program, append([]string{"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + redisAddress}, environment...))
	harness.WaitFor(t, "envoyproxy/ratelimit serves", func() bool {
		if g.HasEnded() {
			t.Fatal("envoyproxy/ratelimit has ended")
		}
		debug, _ := harness.AskGate(http.MethodGet, "http://"+g.Debug+"/", "")
		return debug != 0 && g.Health() == http.StatusOK && acceptsGRPC(g)
	})
	return g
}

// TestCellgateBesideReference sends the same random requests to both services, under random rules,
// and compares answers, /rlconfig and metrics.
//
// It steps around the intended differences. Hits over a limit are not charged, so both stores are
// emptied after such a call. Retry-After is dropped. randomRules does not generate the others.
func TestCellgateBesideReference(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testenv.Size(32, 320)) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			compareWithReference(t, seed)
		})
	}
}

func compareWithReference(t *testing.T, seed uint64) {
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < 2*time.Minute {
		time.Sleep(left) // every window of this test lasts whole days
	}
	random := newRandomRules(seed)
	rules := random.file()
	environment := runtimeWith(t, rules)
	for bit, name := range []string{"LIMIT_RESPONSE_HEADERS_ENABLED", "RESPONSE_DYNAMIC_METADATA", "QUOTA_MODE", "SHADOW_MODE"} {
		environment = append(environment, fmt.Sprint(name, "=", seed>>bit&1 == 1))
	}
	defer func() {
		if t.Failed() {
			t.Logf("under %v and the rules\n%s", environment[len(environment)-4:], rules)
		}
	}()
	theirStore := redis.NewClient(&redis.Options{Addr: realredis.Start(t, "--save", "").Address, ReadTimeout: harness.Patience})
	defer theirStore.Close()
	theirMetrics, ourStore := testenv.Address(testenv.FreePort(t)), harness.StartSingleStore(t)[0]
	theirs := startReference(t, theirStore.Options().Addr,
		append([]string{"USE_PROMETHEUS=true", "PROMETHEUS_ADDR=" + theirMetrics, "STATS_FLUSH_INTERVAL=100ms"}, environment...))
	ours := harness.StartCellgateWithEnv(t, environment, "--store", ourStore.URL(), harness.LongStoreTimeout)
	if difference := lineDifference(ours.DebugPage("/rlconfig"), theirs.DebugPage("/rlconfig")); difference != "" {
		t.Errorf("/rlconfig differs:\n%s", difference)
	}

	ourClient, theirClient := grpcClient(ours), grpcClient(theirs)
	var history []string // since the stores were empty
	for range 300 {
		request := random.request()
		history = append(history, request.String())
		from := time.Now().Unix()
		got, ourErr := ourClient.call(request)
		want, theirErr := theirClient.call(request)
		seconds := time.Now().Unix() - from
		if (ourErr == nil) != (theirErr == nil) {
			t.Fatalf("%v: error %v, want %v", request, ourErr, theirErr)
		}
		if ourErr != nil {
			continue
		}
		over := slices.ContainsFunc(want.GetStatuses(), mayBeOver)
		alignAnswers(got, want, seconds)
		// With a counter twice in a request, hits that are not charged change that very answer.
		if !proto.Equal(got, want) && !(over && mayRepeatCounter(request)) {
			t.Fatalf("after\n%s\n got %v\nwant %v", strings.Join(history, "\n"), got, want)
		}
		if over {
			history = nil
			ourStore.Do(t, "FLUSHALL")
			if err := theirStore.FlushAll(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}

	// The reference publishes its counts in batches.
	var difference string
	for deadline := time.Now().Add(5 * time.Second); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		_, published := harness.AskGate(http.MethodGet, "http://"+theirMetrics+"/metrics", "")
		difference = lineDifference(sharedMetrics(ours.DebugPage("/metrics"), random.sameSplit), sharedMetrics(published, random.sameSplit))
		if difference == "" {
			return
		}
	}
	t.Errorf("the metrics differ:\n%s", difference)
}

// mayBeOver reports whether a status is over its limit, or would not say so as it is in shadow mode.
func mayBeOver(status *rlsv3.RateLimitResponse_DescriptorStatus) bool {
	return status.GetCode() == rlsv3.RateLimitResponse_OVER_LIMIT ||
		status.GetCurrentLimit().GetUnit().String() == shadowUnit && status.GetLimitRemaining() == 0
}

// alignAnswers removes the intended differences, and those of clocks that were read up to so many
// seconds apart.
func alignAnswers(got, want *rlsv3.RateLimitResponse, seconds int64) {
	got.ResponseHeadersToAdd = slices.DeleteFunc(got.ResponseHeadersToAdd, func(h *corev3.HeaderValue) bool {
		return strings.EqualFold(h.GetKey(), "Retry-After")
	})
	if len(got.Statuses) != len(want.Statuses) {
		return
	}
	isClose := func(ours, theirs int64) bool { return ours >= theirs && ours-theirs <= seconds }
	if ours, theirs := got.ResponseHeadersToAdd, want.ResponseHeadersToAdd; len(ours) == 3 && len(theirs) == 3 {
		ourReset, _ := strconv.ParseInt(ours[2].Value, 10, 64)
		theirReset, _ := strconv.ParseInt(theirs[2].Value, 10, 64)
		if isClose(ourReset, theirReset) {
			ours[2].Value = theirs[2].Value
		}
	}
	over := slices.ContainsFunc(want.Statuses, mayBeOver)
	for i, ours := range got.Statuses {
		theirs := want.Statuses[i]
		if ours.DurationUntilReset != nil && isClose(ours.DurationUntilReset.Seconds, theirs.DurationUntilReset.GetSeconds()) {
			ours.DurationUntilReset.Seconds = theirs.DurationUntilReset.GetSeconds()
		}
		// What was not charged remains, and the headers follow the fewest remaining.
		if over && ours.LimitRemaining > theirs.LimitRemaining && theirs.Code == rlsv3.RateLimitResponse_OK {
			ours.LimitRemaining = theirs.LimitRemaining
			got.ResponseHeadersToAdd = want.ResponseHeadersToAdd
		}
	}
	// The text form of an override has spaces that vary from one build to another.
	for _, response := range []*rlsv3.RateLimitResponse{got, want} {
		for _, descriptor := range response.GetDynamicMetadata().GetFields()["descriptors"].GetListValue().GetValues() {
			if fields := descriptor.GetStructValue().GetFields(); fields["limit"] != nil {
				fields["limit"] = structpb.NewStringValue(strings.Join(strings.Fields(fields["limit"].GetStringValue()), " "))
			}
		}
	}
}

// sharedSeries matches the series that both services have, with a value that depends on no clock.
var sharedSeries = regexp.MustCompile(`^(ratelimit_service_(?:rate_limit_(?:total_hits|within_limit|near_limit|over_limit|shadow_mode)|` +
	`should_rate_limit_error|total_requests|config_load_success|config_load_error|response_time_seconds))(?:_count)?(\{.*\})? (\S+)\n`)

// sharedMetrics returns a line for each series of sharedSeries, with its type. To Prometheus an
// empty label is the same as none, and a count of zero as good as none, so both are left out.
// Without split, so are the series that divide total_hits.
func sharedMetrics(page string, split bool) (text string) {
	emptyLabel := regexp.MustCompile(`,?\w+=""`)
	for line := range strings.Lines(page) {
		if !split && strings.HasPrefix(line, "ratelimit_service_rate_limit_") && !strings.Contains(line, "_total_hits{") {
			continue
		}
		if series := sharedSeries.FindStringSubmatch(line); series != nil && series[3] != "0" {
			_, kind, _ := strings.Cut(page, "# TYPE "+series[1]+" ")
			kind, _, _ = strings.Cut(kind, "\n")
			text += fmt.Sprintln(series[1]+emptyLabel.ReplaceAllString(series[2], ""), kind, series[3])
		}
	}
	return text
}

// lineDifference lists the lines that only one of two texts has.
func lineDifference(ours, theirs string) string {
	surplus := map[string]int{}
	for line := range strings.Lines(ours) {
		surplus[line]++
	}
	for line := range strings.Lines(theirs) {
		surplus[line]--
	}
	var difference strings.Builder
	for _, line := range slices.Sorted(maps.Keys(surplus)) {
		if side := cmp.Compare(surplus[line], 0); side != 0 {
			difference.WriteString(map[int]string{1: " got ", -1: "want "}[side] + line)
		}
	}
	return difference.String()
}
