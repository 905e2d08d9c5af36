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
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter"
)

// health answers /healthcheck and gRPC health checks alike. It is also the Limiter's Observer.
type health struct {
	needsRules, needsStore bool
	metrics                *metrics.Metrics
	grpc                   *grpchealth.Server

	mu           sync.Mutex
	draining     bool
	hasRules     bool
	hasBadLogin  bool            // the store has rejected the login, which has never worked
	degraded     map[string]bool // masters, by address
	rejected     int             // policies that the store rejects
	hasRecovered bool            // see needsProbe
}

func newHealth(config *settings.Settings, m *metrics.Metrics) *health {
	h := &health{
		needsRules: config.HealthNeedsRules, needsStore: config.HealthNeedsStore,
		metrics: m, grpc: grpchealth.NewServer(), degraded: map[string]bool{},
	}
	h.update(func() {})
	return h
}

func (h *health) drain()               { h.update(func() { h.draining = true }) }
func (h *health) setHasRules(has bool) { h.update(func() { h.hasRules = has }) }

func (h *health) setHasBadLogin(has bool) {
	h.update(func() { h.hasBadLogin = has })
}

func (h *health) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}

// ObserveHealth lets only a master fail the health check. A mistyped policy would take every instance
// out of service. Single failed calls have their own counter, and must not page anyone.
func (h *health) ObserveHealth(addr string, err error) {
	if addr == "some calls" {
		return
	}
	isMaster := !strings.HasPrefix(addr, "policy ")
	h.update(func() {
		switch {
		case isMaster && err != nil:
			h.degraded[addr] = true
		case isMaster:
			delete(h.degraded, addr)
			h.hasRecovered = true
		case err != nil:
			h.rejected++
		default:
			h.rejected--
		}
		h.metrics.DegradedMasters.Set(float64(len(h.degraded) + h.rejected))
	})
}

func (h *health) ObserveChargeDropped(string, int64) { h.metrics.DroppedCharges.Inc() }

// needsProbe reports whether a master is degraded, or has come back since the last call.
func (h *health) needsProbe() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasRecovered := h.hasRecovered
	h.hasRecovered = false
	return hasRecovered || len(h.degraded) > 0
}

func (h *health) update(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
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
	case h.hasBadLogin:
		return "the store has rejected the login"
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
