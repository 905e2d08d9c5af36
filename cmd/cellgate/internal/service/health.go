package service

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/envoy"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter"
)

// health answers /healthcheck and gRPC health checks alike. It is also the Limiter's Observer.
type health struct {
	needsRules, needsStore bool
	metrics                *metrics.Metrics
	grpc                   *grpchealth.Server

	mu             sync.Mutex
	draining       bool
	hasRules       bool
	policies       map[string][]string // of the rules in use
	storeMistake   error               // why the store can never count
	policyMistakes string              // about policies that the store rejects, and has never accepted
	degraded       map[string]bool     // masters, by address
	rejected       map[string]bool     // policies, by name
	hasRecovered   bool                // see needsProbe
}

func newHealth(config *settings.Settings, m *metrics.Metrics) *health {
	h := &health{
		needsRules: config.HealthNeedsRules, needsStore: config.HealthNeedsStore,
		metrics: m, grpc: grpchealth.NewServer(), degraded: map[string]bool{}, rejected: map[string]bool{},
	}
	h.update(func() {})
	return h
}

func (h *health) drain()                        { h.update(func() { h.draining = true }) }
func (h *health) setStoreMistake(err error)     { h.update(func() { h.storeMistake = err }) }
func (h *health) setPolicyMistakes(text string) { h.update(func() { h.policyMistakes = text }) }

func (h *health) setRules(set *rules.Set) {
	hasRules, policies := len(set.Domains()) > 0, set.Policies()
	h.update(func() { h.hasRules, h.policies = hasRules, policies })
}

func (h *health) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}

// ObserveHealth lets only a master fail the health check. A policy that is removed from the store would take
// every instance out of service. Single failed calls have their own counter, and must not page anyone.
func (h *health) ObserveHealth(addr string, err error) {
	if addr == "some calls" {
		return
	}
	policy, isPolicy := strings.CutPrefix(addr, "policy ")
	h.update(func() {
		switch {
		case isPolicy && err != nil:
			h.rejected[policy] = true
		case isPolicy:
			delete(h.rejected, policy)
		case err != nil:
			h.degraded[addr] = true
		default:
			delete(h.degraded, addr)
			h.hasRecovered = true
		}
	})
}

func (h *health) ObserveChargeDropped(string, int64) { h.metrics.DroppedCharges.Inc() }

// needsProbe reports whether the store is mistaken, or a master is degraded or has come back since the last call.
func (h *health) needsProbe() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasRecovered := h.hasRecovered
	h.hasRecovered = false
	return hasRecovered || len(h.degraded) > 0 || h.storeMistake != nil
}

func (h *health) update(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
	failed := len(h.degraded)
	for policy := range h.rejected {
		if h.policies[policy] != nil { // rules that are held back decide no calls
			failed++
		}
	}
	h.metrics.DegradedMasters.Set(float64(failed))
	status := healthpb.HealthCheckResponse_SERVING
	if h.fault() != "" {
		status = healthpb.HealthCheckResponse_NOT_SERVING
	}
	for _, name := range []string{"", "ratelimit", envoy.ServiceName} {
		h.grpc.SetServingStatus(name, status)
	}
}

// fault says why the service is not healthy, or is empty. The caller holds mu.
func (h *health) fault() string {
	switch {
	case h.draining:
		return "draining"
	case h.storeMistake != nil:
		return h.storeMistake.Error()
	case h.policyMistakes != "":
		return h.policyMistakes
	case h.needsRules && !h.hasRules:
		return "no rules are loaded"
	case h.needsStore && len(h.degraded) > 0:
		return "the store has failed"
	}
	return ""
}

func (h *health) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	h.mu.Lock()
	fault := h.fault()
	h.mu.Unlock()
	if fault != "" {
		http.Error(w, fault, http.StatusInternalServerError) // as envoyproxy/ratelimit has it
		return
	}
	io.WriteString(w, "OK")
}
