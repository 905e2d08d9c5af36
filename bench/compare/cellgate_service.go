package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

// A gate is a running rate limit service with a store of its own.
type gate struct {
	gateSetup
	process             *server // its port is that of gRPC
	store               *server
	httpPort, debugPort int
	cleanups            []func()
}

// startGate starts a store and a service on the servers' cores. The caller stops it.
func (b bench) startGate(ctx context.Context, l gateLoad, setup gateSetup) (*gate, error) {
	g := &gate{gateSetup: setup}
	if err := g.start(ctx, b, l.rules(setup.routes)); err != nil {
		g.stop()
		return nil, fmt.Errorf("%v: %w", setup, err)
	}
	return g, nil
}

func (g *gate) start(ctx context.Context, b bench, rules string) (err error) {
	stores := contenders(plan{shards: b.shards, references: []string{redisLua}}, b.binary, "")
	store, service := stores[0], contender{name: g.service, argv: []string{b.gate.binary}}
	if g.service == theirGate {
		store, service.argv, service.env = stores[1], []string{b.gate.reference}, []string{"DISABLE_STATS=true"}
	} else if b.gate.storeTimeout > 0 {
		service.argv = append(service.argv, "--store-timeout", b.gate.storeTimeout.String())
	}
	if g.store, err = startServer(ctx, store, b.serverCores, b.folder); err != nil {
		return err
	}
	g.cleanups = append(g.cleanups, g.store.kill) // a stopped process would not act on SIGTERM

	for _, port := range []*int{&g.httpPort, &g.debugPort} {
		var release func()
		if *port, release, err = testenv.ReservePort(); err != nil {
			return err
		}
		g.cleanups = append(g.cleanups, release)
	}
	root, err := filepath.Abs(g.store.folder)
	if err != nil {
		return err
	}
	folder := filepath.Join(root, "ratelimit", "config")
	if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, "api.yaml"), []byte(rules), 0o644)); err != nil {
		return err
	}
	service.portVariable = "GRPC_PORT"
	service.env = append(service.env,
		"HOST=127.0.0.1", "GRPC_HOST=127.0.0.1", "DEBUG_HOST=127.0.0.1", "USE_STATSD=false",
		fmt.Sprint("PORT=", g.httpPort), fmt.Sprint("DEBUG_PORT=", g.debugPort),
		"REDIS_SOCKET_TYPE=tcp", "REDIS_URL="+testenv.Address(g.store.port),
		"RUNTIME_ROOT="+root, "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false")
	if g.process, err = newServer(service, b.serverCores, b.folder); err != nil {
		return err
	}
	g.cleanups = append(g.cleanups, g.process.kill)
	err = await(ctx, "the service to be healthy", func() bool {
		_, err := httpGet(ctx, g.httpPort, "/healthcheck")
		return err == nil
	})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, g.process.logTail())
	}
	return nil
}

func (g *gate) stop() {
	for i := len(g.cleanups) - 1; i >= 0; i-- {
		g.cleanups[i]()
	}
}

func httpGet(ctx context.Context, port int, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+testenv.Address(port)+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return io.ReadAll(response.Body)
}

// gateDecisions counts cellgate's decisions.
type gateDecisions struct{ all, byStore float64 }

// notByStoreSince returns the share of the decisions since earlier that the store did not make.
func (d gateDecisions) notByStoreSince(earlier gateDecisions) float64 {
	all := d.all - earlier.all
	return (all - (d.byStore - earlier.byStore)) / max(1, all)
}

// decisions reads cellgate's metrics. envoyproxy/ratelimit has no other way to decide than its store.
func (g *gate) decisions(ctx context.Context) (gateDecisions, error) {
	if g.service != ourGate {
		return gateDecisions{}, nil
	}
	metrics, err := httpGet(ctx, g.debugPort, "/metrics")
	if err != nil {
		return gateDecisions{}, err
	}
	return parseDecisions(string(metrics))
}

func parseDecisions(metrics string) (d gateDecisions, err error) {
	const name = "cellgate_decisions_total"
	for line := range strings.Lines(metrics) {
		if series, ok := strings.CutPrefix(line, name+"{"); ok {
			labels, value, _ := strings.Cut(series, "} ")
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				return d, fmt.Errorf("%s: %w", name, err)
			}
			d.all += n
			if strings.Contains(labels, `source="store"`) {
				d.byStore += n
			}
		}
	}
	if d.all == 0 {
		return d, errors.New(name + " has counted nothing")
	}
	return d, nil
}

// writeProfile profiles cellgate for about the given time.
func (g *gate) writeProfile(ctx context.Context, path string, d time.Duration) error {
	profile, err := httpGet(ctx, g.debugPort, fmt.Sprint("/debug/pprof/profile?seconds=", math.Ceil(d.Seconds())))
	if err != nil {
		return err
	}
	return os.WriteFile(path, profile, 0o644)
}
