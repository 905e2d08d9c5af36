package service

import (
	"io"
	"net/http"
	"net/http/pprof"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/check"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/envoy"
)

func (s *service) routes(protocol *envoy.Service) http.Handler {
	checks := &check.Handler{Gate: s.gate, TrustedProxies: s.TrustedProxies, ProxiesListed: s.ProxiesListed, Headers: s.ProxyHeaders}
	routes := http.NewServeMux()
	routes.Handle("/json", protocol)
	routes.Handle("/healthcheck", s.health)
	routes.Handle("/check", checks)
	routes.Handle("/check/{domain...}", checks)
	routes.HandleFunc("POST /charge", checks.Charge)
	routes.HandleFunc("POST /charge/{domain...}", checks.Charge)
	return routes
}

func (s *service) debugRoutes() http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "/rlconfig: the rules that apply\n/metrics: for Prometheus\n/debug/pprof/: profiles\n")
	})
	routes.HandleFunc("/rlconfig", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if set := s.gate.Rules(); set != nil {
			set.Dump(w)
		}
	})
	routes.Handle("/metrics", s.metrics.Handler())
	// Not pprof.Cmdline: the command line may hold the store's password.
	routes.HandleFunc("/debug/pprof/", pprof.Index)
	routes.HandleFunc("/debug/pprof/profile", pprof.Profile)
	routes.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return routes
}
