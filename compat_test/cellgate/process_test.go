package cellgate_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// yearlyRules returns the domain "api" with a rule for each key. Its windows last a year, so that
// none ends during a test.
func yearlyRules(count int, keys ...string) string {
	text := "domain: api\ndescriptors:\n"
	for _, key := range keys {
		text += fmt.Sprintf("  - key: %s\n    rate_limit: {unit: year, requests_per_unit: %d}\n", key, count)
	}
	return text
}

// failureModeRules allows two calls for each value of the keys local, open and closed, which have
// the failure mode of their name.
const failureModeRules = `domain: api
descriptors:
  - key: local
    rate_limit: &two {unit: year, requests_per_unit: 2}
  - key: open
    rate_limit: *two
    metadata: {cellserver: {on_failure: open}}
  - key: closed
    rate_limit: *two
    metadata: {cellserver: {on_failure: closed}}
`

// AwaitStore waits until the store decides, which alone can allow a call that fails closed.
func (c gateClient) awaitStore() {
	c.t.Helper()
	harness.WaitFor(c.t, "the store decides", func() bool { return c.verdicts(1, "closed="+harness.NewIdentity()) == "+" })
}

// wantFailureModes checks each rule of failureModeRules while the store does not answer.
func (c gateClient) wantFailureModes() {
	c.t.Helper()
	c.wantVerdicts("++-", "local="+harness.NewIdentity())
	c.wantVerdicts("+++", "open="+harness.NewIdentity())
	c.wantVerdicts("-", "closed="+harness.NewIdentity())
}

// health asks gRPC's health service.
func (c gateClient) health(service string) (healthv1.HealthCheckResponse_ServingStatus, error) {
	response, err := healthv1.NewHealthClient(c.conn).Check(c.t.Context(), &healthv1.HealthCheckRequest{Service: service})
	return response.GetStatus(), err
}

// awaitHealth waits until /healthcheck and gRPC's health service both say healthy, or both do not.
func awaitHealth(g *harness.Gate, healthy bool) {
	g.T.Helper()
	client := grpcClient(g)
	harness.WaitFor(g.T, fmt.Sprint("healthy is ", healthy), func() bool {
		overGRPC, err := client.health("ratelimit")
		overHTTP := g.Health()
		return err == nil && overHTTP != 0 &&
			(overGRPC == healthv1.HealthCheckResponse_SERVING) == healthy && (overHTTP == http.StatusOK) == healthy
	})
}

func TestCellgatesShareLimit(t *testing.T) {
	t.Parallel()
	const limit, callers, callsEach = 100, 16, 20
	store := harness.StartSingleStore(t)
	flags := []string{"--rules", harness.WriteGateRules(t, yearlyRules(limit, "user")), "--store", store.URL(), harness.LongStoreTimeout}
	clients := []gateClient{grpcClient(harness.StartCellgate(t, flags...)), grpcClient(harness.StartCellgate(t, flags...))}
	var allowed atomic.Int64
	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() {
			for range callsEach {
				response, err := clients[i%2].call(gateRequest("api", "user=bob"))
				if err != nil {
					t.Error(err)
				}
				if response.GetOverallCode() == rlsv3.RateLimitResponse_OK {
					allowed.Add(1)
				}
			}
		})
	}
	running.Wait()
	if allowed.Load() != limit {
		t.Errorf("%d calls are allowed, want %d", allowed.Load(), limit)
	}
	if top := store[0].Do(t, "CL.TOP", 1); !strings.HasPrefix(top, "[gate:{api:user=bob}:w/") {
		t.Errorf("CL.TOP is %s, want a key that names the domain and the user", top)
	}
}

// TestCellgateOnCluster: descriptors on different masters are still charged all or nothing.
func TestCellgateOnCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartClusterStore(t)
	client := grpcClient(harness.StartCellgateWithEnv(t, []string{
		"REDIS_TYPE=cluster", "REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + store[0].Address + "," + store[1].Address,
	}, "--rules", harness.WriteGateRules(t, yearlyRules(3, "user")), harness.LongStoreTimeout))
	var users []string
	for i := range 12 {
		users = append(users, fmt.Sprint("user=", i))
	}
	client.wantVerdicts("+", users[0])
	client.wantVerdicts("++--", users...)
	client.wantVerdicts("+-", users[1:]...)
	for _, n := range store {
		if n.Do(t, "DBSIZE") == "0" {
			t.Errorf("%s has no key", n.Address)
		}
	}
}

func TestCellgateStartsWithoutStore(t *testing.T) {
	t.Parallel()
	store := harness.StartSingleStore(t)[0]
	store.Kill()
	flags := []string{"--rules", harness.WriteGateRules(t, failureModeRules), "--store", store.URL(), "--store-timeout=50ms"}
	lenient := harness.StartCellgate(t, append(flags, "--failure-mode-deny")...)
	strict := harness.StartCellgateWithEnv(t, []string{"REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"}, flags...)

	awaitHealth(strict, false)
	grpcClient(strict).wantFailureModes()
	const closed = `{"domain": "api", "descriptors": [{"entries": [{"key": "closed", "value": "a"}]}]}`
	if code, body := harness.AskGate(http.MethodPost, "http://"+strict.HTTP+"/json", closed); code != http.StatusServiceUnavailable {
		t.Errorf("/json answers %d %s, want 503", code, body)
	}
	if _, err := grpcClient(lenient).call(gateRequest("api", "closed=a")); status.Code(err) != codes.Unavailable {
		t.Errorf("with --failure-mode-deny the error is %v, want Unavailable", err)
	}
	awaitHealth(lenient, true)

	store.Start(t)
	awaitHealth(strict, true) // without calls, as an unhealthy instance gets none
	grpcClient(strict).awaitStore()
}

func TestCellgateRefusesFaultyRules(t *testing.T) {
	t.Parallel()
	path := harness.WriteGateRules(t, strings.Replace(yearlyRules(1, "user"), "year", "decade", 1))
	g := harness.LaunchGate(t, harness.CellgateBinary(t), nil, "--rules", path)
	if code := g.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, want := range []string{"cellgate: ", "rules.yaml:4: ", "decade"} {
		if !strings.Contains(g.Log(), want) {
			t.Errorf("the message lacks %q", want)
		}
	}
}

// TestCellgateRefusesPlainRedis: who replaces the service and keeps its Redis is told so, instead
// of getting limits that hold for each instance alone.
func TestCellgateRefusesPlainRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := harness.LaunchGate(t, harness.CellgateBinary(t), []string{"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + realredis.Start(t).Address},
		"--rules", harness.WriteGateRules(t, yearlyRules(1, "user")), harness.LongStoreTimeout)
	g.Logs("must be cellserver")
	if code := g.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
}

func TestCellgateHealthNames(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	client := grpcClient(harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, yearlyRules(1, "user"))))
	for _, service := range []string{"", "ratelimit", rlsv3.RateLimitService_ServiceDesc.ServiceName} {
		if got, err := client.health(service); got != healthv1.HealthCheckResponse_SERVING {
			t.Errorf("%q is %v, %v", service, got, err)
		}
	}
	if _, err := client.health("other"); status.Code(err) != codes.NotFound {
		t.Errorf("an unknown service gives %v, want NotFound", err)
	}
}

// TestCellgateFollowsConfigMap updates a folder as the kubelet does: each file is a link through
// ..data, which is replaced by a link to a new folder.
func TestCellgateFollowsConfigMap(t *testing.T) {
	testenv.NeedSymlinks(t)
	testenv.SkipUnlessAll(t)
	t.Parallel()
	root := t.TempDir()
	in := func(names ...string) string {
		return filepath.Join(append([]string{root, "ratelimit", "config"}, names...)...)
	}
	publish := func(version string, count int) {
		if err := errors.Join(
			os.MkdirAll(in(version), 0o700),
			os.WriteFile(in(version, "rules.yaml"), []byte(yearlyRules(count, "user")), 0o600),
			os.Symlink(version, in("..data_tmp")),
			os.Rename(in("..data_tmp"), in("..data")),
		); err != nil {
			t.Fatal(err)
		}
	}
	publish("..2026_01", 2)
	if err := os.Symlink(filepath.Join("..data", "rules.yaml"), in("rules.yaml")); err != nil {
		t.Fatal(err)
	}
	client := grpcClient(harness.StartCellgateWithEnv(t, []string{
		"RUNTIME_ROOT=" + root, "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false", "RUNTIME_IGNOREDOTFILES=true",
	}))
	client.wantVerdicts("++-", "user=bob")

	publish("..2026_02", 3)
	if err := os.RemoveAll(in("..2026_01")); err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "the new limit holds", func() bool { return client.limitOf("user=probe") == 3 })
	client.wantVerdicts("+-", "user=bob")
}

// A refusal by the deny cache or a lease does not ask the store about the other descriptors, whose
// figures Envoy needs all the same.
func TestCellgateDenyCacheAndLeases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const rules = `domain: api
descriptors:
  - {key: cached, rate_limit: &limit {unit: year, requests_per_unit: 200}}
  - {key: leased, rate_limit: *limit, metadata: {cellserver: {lease: true}}}
  - {key: team, rate_limit: {unit: year, requests_per_unit: 1000}}
`
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, rules), "--store", harness.StartSingleStore(t)[0].URL(), harness.LongStoreTimeout, "--deny-cache")
	client := grpcClient(g)
	for _, key := range []string{"cached", "leased"} {
		allowed, refused := uint32(0), 0
		harness.WaitFor(t, key+" is used up", func() bool {
			for range 100 {
				response := client.ask(key+"=bob", "team="+key)
				if response.GetOverallCode() == rlsv3.RateLimitResponse_OK {
					allowed++
				} else {
					refused++
				}
				if left := response.GetStatuses()[1].GetLimitRemaining(); allowed > 200 || left != 1000-allowed {
					t.Fatalf("%s, after %d allowed calls: %v", key, allowed, response)
				}
			}
			return allowed == 200 && refused >= 100
		})
	}
	if g.Metric(`cellgate_decisions_total{result="refused",source="cache"}`) == 0 {
		t.Error("the deny cache has refused nothing")
	}
}
