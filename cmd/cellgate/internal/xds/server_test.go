package xds

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/server/v3"
	rlsconfig "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

const node = "gate"

// A manager is a management server, put together as Envoy Gateway's is.
type manager struct {
	*grpc.Server
	snapshots cache.SnapshotCache
	headers   chan metadata.MD
	requests  chan *discovery.DiscoveryRequest
}

func listen(t *testing.T, network, address string) net.Listener {
	t.Helper()
	listener, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

func serve(t *testing.T, listener net.Listener, options ...grpc.ServerOption) *manager {
	m := &manager{
		grpc.NewServer(options...), cache.NewSnapshotCache(false, cache.IDHash{}, nil),
		make(chan metadata.MD, 1000), make(chan *discovery.DiscoveryRequest, 1000),
	}
	discovery.RegisterAggregatedDiscoveryServiceServer(m, server.NewServer(t.Context(), m.snapshots, server.CallbackFuncs{
		StreamOpenFunc: func(ctx context.Context, _ int64, _ string) error {
			headers, _ := metadata.FromIncomingContext(ctx)
			offer(m.headers, headers)
			return nil
		},
		StreamRequestFunc: func(_ context.Context, _ int64, request *discovery.DiscoveryRequest) error {
			offer(m.requests, proto.CloneOf(request))
			return nil
		},
	}))
	go m.Serve(listener)
	t.Cleanup(m.Stop)
	return m
}

func offer[T any](c chan T, value T) {
	select {
	case c <- value:
	default:
	}
}

func next[T any](t *testing.T, c chan T) T {
	t.Helper()
	select {
	case value := <-c:
		return value
	case <-time.After(time.Minute):
		t.Fatal("nothing arrived")
		return *new(T)
	}
}

func (m *manager) publish(t *testing.T, version string, configs ...types.Resource) {
	t.Helper()
	snapshot, err := cache.NewSnapshot(version, map[resource.Type][]types.Resource{resource.RateLimitConfigType: configs})
	if err == nil {
		err = m.snapshots.SetSnapshot(t.Context(), node, snapshot)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// hourly returns a resource with one rule.
func hourly(name, domain string) *rlsconfig.RateLimitConfig {
	return &rlsconfig.RateLimitConfig{Name: name, Domain: domain, Descriptors: []*rlsconfig.RateLimitDescriptor{
		{Key: "k", RateLimit: &rlsconfig.RateLimitPolicy{Unit: rlsconfig.RateLimitUnit_HOUR, RequestsPerUnit: 1}},
	}}
}

// A client runs Subscribe until the test ends.
type client struct {
	applied chan string // the domains, or the error
	logged  chan string // a line each
}

func (c *client) Write(line []byte) (int, error) {
	offer(c.logged, string(line))
	return len(line), nil
}

func subscribe(t *testing.T, config settings.XDS) *client {
	c := &client{make(chan string, 1000), make(chan string, 10_000)}
	config.NodeID, config.MinBackoff, config.MaxBackoff = node, time.Millisecond, 20*time.Millisecond
	log := slog.New(slog.NewTextHandler(c, &slog.HandlerOptions{Level: slog.LevelDebug}))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		Subscribe(t.Context(), config, log, func(files []*rules.File, err error) error {
			var set *rules.Set
			if err == nil {
				set, err = rules.Compile(files, false)
			}
			if err != nil {
				offer(c.applied, "error: "+err.Error())
			} else {
				offer(c.applied, strings.Join(set.Domains(), " "))
			}
			return err
		})
	})
	return c
}

func (c *client) wantApplied(t *testing.T, want string) {
	t.Helper()
	if got := next(t, c.applied); got != want && !(strings.HasPrefix(want, "error: ") && strings.HasPrefix(got, want)) {
		t.Fatalf("applied %q, want %q", got, want)
	}
}

func (c *client) wantLogged(t *testing.T, want string) {
	t.Helper()
	if got := next(t, c.logged); !strings.Contains(got, want) {
		t.Fatalf("logged %q, want %q", got, want)
	}
}
