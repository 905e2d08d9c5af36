package cellgate_test

import (
	"bytes"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestCellgateSurvivesStoppedStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t)[0]
	g := harness.StartCellgateWithEnv(t, []string{"REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"},
		"--rules", harness.WriteGateRules(t, failureModeRules), "--store", store.URL(), "--store-timeout=20ms")
	client := grpcClient(g)
	client.awaitStore()

	store.Suspend(t)
	client.wantFailureModes()
	harness.WaitFor(t, "cellgate gives up on the store", func() bool {
		client.ask("open=a")
		return g.Health() >= 500
	})
	awaitHealth(g, false)
	client.wantFailureModes()
	if g.Metric(`cellgate_decisions_total{result="refused",source="local"}`) == 0 {
		t.Error("no refusal is counted as local")
	}

	store.Resume(t)
	awaitHealth(g, true) // without calls, as an unhealthy instance gets none
	client.awaitStore()
}

func TestCellgateServesDuringDrainDelay(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, yearlyRules(2, "user")), "--drain-delay=1h")
	client := grpcClient(g)
	client.wantVerdicts("+", "user=bob")
	g.Signal(syscall.SIGTERM)
	awaitHealth(g, false)
	client.wantVerdicts("+", "user=bob")
	grpcClient(g).wantVerdicts("-", "user=bob") // on a new connection
}

func TestCellgateFinishesCallsInFlight(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	release := make(chan struct{})
	var held atomic.Bool
	proxy := harness.StartFaultyProxy(t, harness.StartSingleStore(t)[0].Address, func(input []byte) harness.ReplyFate {
		if bytes.Contains(input, []byte("closed=held")) {
			held.Store(true)
			<-release
		}
		return harness.DeliverReplies
	})
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, failureModeRules), "--store", "redis://"+proxy.Address,
		harness.LongStoreTimeout, "--drain-delay=10ms")
	client := grpcClient(g)
	var inFlight sync.WaitGroup
	inFlight.Go(func() {
		response, err := client.call(gateRequest("api", "closed=held"))
		if response.GetOverallCode() != rlsv3.RateLimitResponse_OK {
			t.Errorf("the call in flight gets %v, %v", response, err)
		}
	})
	harness.WaitFor(t, "the call reaches the store", held.Load)

	g.Signal(syscall.SIGTERM)
	harness.WaitFor(t, "the gRPC port is closed", func() bool { return !acceptsGRPC(g) })
	close(release)
	inFlight.Wait()
	if code := g.ExitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestCellgateReloadsOnSIGHUP(t *testing.T) {
	t.Parallel()
	const loads = "ratelimit_service_config_load_success"
	path := harness.WriteGateRules(t, yearlyRules(1, "user"))
	g := harness.StartCellgate(t, "--rules", path)
	client := grpcClient(g)

	// Polling finds no change here, so this load is the signal's.
	before := g.Metric(loads)
	g.Signal(syscall.SIGHUP)
	harness.WaitFor(t, "the rules are loaded again", func() bool { return g.Metric(loads) > before })

	if err := os.Rename(harness.WriteGateRules(t, yearlyRules(2, "user")), path); err != nil {
		t.Fatal(err)
	}
	g.Signal(syscall.SIGHUP)
	harness.WaitFor(t, "the new limit holds", func() bool { return client.limitOf("user=probe") == 2 })
}

func TestCellgateRemovesAllRulesOnlyOnSIGHUP(t *testing.T) {
	t.Parallel()
	path := harness.WriteGateRules(t, yearlyRules(1, "user"))
	g := harness.StartCellgate(t, "--rules", path)
	client := grpcClient(g)
	write := func(rules string, stale float64) {
		t.Helper()
		if err := os.Rename(harness.WriteGateRules(t, rules), path); err != nil {
			t.Fatal(err)
		}
		harness.WaitFor(t, "cellgate has read the file", func() bool { return g.Metric("cellgate_rules_stale") == stale })
	}
	const cutOff = "domain: api\n"
	write(cutOff, 1)
	client.wantVerdicts("+-", "user=bob")
	write(yearlyRules(1, "user"), 0)
	write(cutOff, 1)
	g.Signal(syscall.SIGHUP)
	harness.WaitFor(t, "the file is applied", func() bool { return g.Metric("cellgate_rules_stale") == 0 })
	client.wantVerdicts("+", "user=bob")
}

func TestCellgateEndsDespiteSilentConnection(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, yearlyRules(1, "user")))
	silent, err := net.Dial("tcp", g.GRPC)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	grpcClient(g).wantVerdicts("+", "user=bob") // so the earlier connection has been accepted
	g.Signal(syscall.SIGTERM)
	if code := g.ExitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}
