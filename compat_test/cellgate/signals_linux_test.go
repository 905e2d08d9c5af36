package compat_test

import (
	"bytes"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/cellserver/cellserver/internal/testenv"
)

func TestCellgateSurvivesStoppedStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := startSingleStore(t)[0]
	g := startCellgateWithEnv(t, []string{"REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"},
		"--rules", writeGateRules(t, failureModeRules), "--store", store.url(), "--store-timeout=20ms")
	client := g.client()
	client.awaitStore()

	store.suspend(t)
	client.wantFailureModes()
	waitFor(t, "cellgate gives up on the store", func() bool {
		client.ask("open=a")
		return g.health() >= 500
	})
	g.awaitHealth(false)
	client.wantFailureModes()
	if g.metric(`cellgate_decisions_total{result="refused",source="local"}`) == 0 {
		t.Error("no refusal is counted as local")
	}

	store.resume(t)
	g.awaitHealth(true) // without calls, as an unhealthy instance gets none
	client.awaitStore()
}

func TestCellgateServesDuringDrainDelay(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := startCellgate(t, "--rules", writeGateRules(t, yearlyRules(2, "user")), "--drain-delay=1h")
	client := g.client()
	client.wantVerdicts("+", "user=bob")
	g.signal(syscall.SIGTERM)
	g.awaitHealth(false)
	client.wantVerdicts("+", "user=bob")
	g.client().wantVerdicts("-", "user=bob") // on a new connection
}

func TestCellgateFinishesCallsInFlight(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	release := make(chan struct{})
	var held atomic.Bool
	proxy := startFaultyProxy(t, startSingleStore(t)[0].address, func(input []byte) replyFate {
		if bytes.Contains(input, []byte("closed=held")) {
			held.Store(true)
			<-release
		}
		return deliverReplies
	})
	g := startCellgate(t, "--rules", writeGateRules(t, failureModeRules), "--store", "redis://"+proxy.address,
		longStoreTimeout, "--drain-delay=10ms")
	client := g.client()
	var inFlight sync.WaitGroup
	inFlight.Go(func() {
		response, err := client.call(gateRequest("api", "closed=held"))
		if response.GetOverallCode() != rlsv3.RateLimitResponse_OK {
			t.Errorf("the call in flight gets %v, %v", response, err)
		}
	})
	waitFor(t, "the call reaches the store", held.Load)

	g.signal(syscall.SIGTERM)
	waitFor(t, "the gRPC port is closed", func() bool { return !g.acceptsGRPC() })
	close(release)
	inFlight.Wait()
	if code := g.exitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestCellgateReloadsOnSIGHUP(t *testing.T) {
	t.Parallel()
	const loads = "ratelimit_service_config_load_success"
	path := writeGateRules(t, yearlyRules(1, "user"))
	g := startCellgate(t, "--rules", path)
	client := g.client()

	// Polling finds no change here, so this load is the signal's.
	before := g.metric(loads)
	g.signal(syscall.SIGHUP)
	waitFor(t, "the rules are loaded again", func() bool { return g.metric(loads) > before })

	if err := os.Rename(writeGateRules(t, yearlyRules(2, "user")), path); err != nil {
		t.Fatal(err)
	}
	g.signal(syscall.SIGHUP)
	waitFor(t, "the new limit holds", func() bool { return client.limitOf("user=probe") == 2 })
}

func TestCellgateEndsDespiteSilentConnection(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := startCellgate(t, "--rules", writeGateRules(t, yearlyRules(1, "user")))
	silent, err := net.Dial("tcp", g.grpc)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	g.client().wantVerdicts("+", "user=bob") // so the earlier connection has been accepted
	g.signal(syscall.SIGTERM)
	if code := g.exitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}
