package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/envoy"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
)

const (
	// shutdownTimeout is how long requests in flight may take once the listeners are closed.
	shutdownTimeout = 5 * time.Second

	// streamWorkers goroutines take turns with gRPC calls, which spares each call a new stack. Calls
	// beyond them get goroutines of their own.
	streamWorkers = 128

	// windowBytes fixes a connection's flow control window, whose estimation would cost a ping and its
	// answer for every few calls.
	windowBytes = 4 << 20
)

// servers are those that listen.
type servers struct {
	grpc   *inflight.GRPCServer
	http   *http.Server
	others []*http.Server // debug and metrics
	failed chan error

	stopTicks context.CancelFunc
}

// listen opens all listeners, or none, and starts to serve.
func (s *service) listen() (*servers, error) {
	protocol := &envoy.Service{Gate: s.gate, Metrics: s.metrics, Answers: s.Answers}
	budget := newBudget()
	serveHTTP := func(server *http.Server) func(net.Listener) error {
		return func(listener net.Listener) error { return budget.ServeHTTP(server, listener) }
	}
	all := &servers{grpc: s.grpcServer(protocol, budget), http: s.httpServer(s.routes(protocol))}
	all.others = []*http.Server{s.httpServer(s.debugRoutes())}

	type endpoint struct {
		name, network, address string
		serve                  func(net.Listener) error
	}
	endpoints := []endpoint{
		{"http", "tcp", s.Listen.HTTP, serveHTTP(all.http)},
		{"grpc", s.Listen.GRPCNetwork, s.Listen.GRPC, all.grpc.Serve},
		{"debug", "tcp", s.Listen.Debug, serveHTTP(all.others[0])},
	}
	if s.Metrics.Addr != "" {
		routes := http.NewServeMux()
		routes.Handle(s.Metrics.Path, s.metrics.Handler())
		all.others = append(all.others, s.httpServer(routes))
		endpoints = append(endpoints, endpoint{"metrics", "tcp", s.Metrics.Addr, serveHTTP(all.others[1])})
	}

	var listeners []net.Listener
	var addresses []any
	for _, e := range endpoints {
		listener, err := listen(e.network, e.address)
		if err != nil {
			for _, opened := range listeners {
				opened.Close()
			}
			all.grpc.Stop()
			if errors.Is(err, syscall.EADDRINUSE) {
				err = fmt.Errorf("%w; choose another with %s", err, addressSettings[e.name])
			}
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		listeners, addresses = append(listeners, listener), append(addresses, e.name, listener.Addr().String())
	}
	all.failed = make(chan error, len(endpoints))
	for i, e := range endpoints {
		go func() { all.failed <- fmt.Errorf("%s: %w", e.name, e.serve(listeners[i])) }()
	}
	ticks, stopTicks := context.WithCancel(context.Background())
	all.stopTicks = stopTicks
	go s.watchMemory(ticks, budget)
	s.log.Info("ready", addresses...)
	return all, nil
}

// addressSettings names the flags and variables that move each endpoint.
var addressSettings = map[string]string{
	"http":    "--port or PORT",
	"grpc":    "--grpc-port, GRPC_PORT or GRPC_UDS",
	"debug":   "--debug-port or DEBUG_PORT",
	"metrics": "PROMETHEUS_ADDR",
}

// listen is net.Listen, but replaces a Unix socket that a killed process has left.
func listen(network, address string) (net.Listener, error) {
	if network == "unix" {
		if info, err := os.Lstat(address); err == nil && info.Mode().Type() == fs.ModeSocket {
			if conn, err := net.Dial(network, address); err == nil {
				conn.Close()
			} else if errors.Is(err, syscall.ECONNREFUSED) {
				os.Remove(address)
			}
		}
	}
	return net.Listen(network, address)
}

// shutdown stops listening and waits for the requests in flight, at most for shutdownTimeout.
func (all *servers) shutdown() {
	defer all.stopTicks()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	context.AfterFunc(ctx, all.grpc.Stop)
	var stopping sync.WaitGroup
	stopping.Go(all.grpc.GracefulStop)
	if all.http.Shutdown(ctx) != nil {
		all.http.Close()
	}
	stopping.Wait()
	for _, server := range all.others {
		server.Close()
	}
}

func (s *service) grpcServer(protocol *envoy.Service, budget *inflight.Budget) *inflight.GRPCServer {
	options := []grpc.ServerOption{
		grpc.ConnectionTimeout(shutdownTimeout), // even Stop waits for a peer that never says a word
		grpc.NumStreamWorkers(streamWorkers),
		grpc.StaticConnWindowSize(windowBytes),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			MaxConnectionAge: s.Listen.MaxConnectionAge, MaxConnectionAgeGrace: s.Listen.MaxConnectionAgeGrace,
		}),
		// By default, a proxy that pings more than every five minutes is disconnected.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
	creds := insecure.NewCredentials()
	if s.Listen.GRPCTLS != nil {
		creds = credentials.NewTLS(s.Listen.GRPCTLS)
	}
	server := budget.NewGRPCServer(creds, envoy.MaxMessageBytes, options...)
	protocol.Register(server)
	healthpb.RegisterHealthServer(server, s.health.grpc)
	return server
}

func (s *service) httpServer(handler http.Handler) *http.Server {
	return &http.Server{
		Handler:     handler,
		ReadTimeout: 10 * time.Second,
		IdleTimeout: 5 * time.Minute, // longer than the proxies', so that they close first
		ErrorLog:    slog.NewLogLogger(s.log.Handler(), slog.LevelWarn),
	}
}
