package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Names of the services, as the report spells them.
const (
	ourGate   = "cellgate"
	theirGate = "envoyproxy/ratelimit"
)

// gateRules has a limit that no user reaches.
const gateRules = "domain: api\ndescriptors:\n- {key: user, rate_limit: {unit: year, requests_per_unit: 1000000000}}\n"

// inProcessColumn shows whether a turn counts. When its store is late, cellgate decides in process, which saves CPU time.
const inProcessColumn = "% not decided by the store"

func defineCellgate(p *plan, flags *flag.FlagSet) {
	flags.StringVar(&p.gate, "cellgate", "", "cellgate binary (default: build ./cmd/cellgate)")
}

// cellgate measures cellgate on cellserver beside envoyproxy/ratelimit on Redis.
func (b *bench) cellgate(ctx context.Context) error {
	if err := b.build(ctx, ourGate, &b.gate); err != nil {
		return err
	}
	t := cpuTable("The service and its store together")
	t.columns = append(t.columns, inProcessColumn)
	for _, service := range []struct{ name, binary, store string }{{ourGate, b.gate, cellserver}, {theirGate, b.ratelimit, plainRedis}} {
		if service.binary == "" {
			continue
		}
		fmt.Fprintf(b.progress, "starting and filling %s\n", service.name)
		g, err := b.startGate(ctx, service.name, service.binary, service.store)
		if err != nil {
			return err
		}
		if err := b.createKeys(ctx, grpcClient, g.grpcPort); err != nil {
			return err
		}
		t.add(g.name, func(ctx context.Context) (figures, error) {
			before, beforeErr := g.decisions(ctx)
			f, err := b.costOfCallers(ctx, grpcClient, g.grpcPort, g.store, g.process)
			after, afterErr := g.decisions(ctx)
			if err := errors.Join(beforeErr, err, afterErr); err != nil {
				return nil, err
			}
			f[inProcessColumn] = 100 * (after.inProcess - before.inProcess) / max(1, after.all-before.all)
			return f, nil
		}, theirGate)
	}
	return b.compare(ctx, t, b.rounds)
}

// A gate is a running rate limit service with a store of its own.
type gate struct {
	*process
	store                         *server
	grpcPort, httpPort, debugPort int
}

// startGate starts a store and a service on the servers' cores. Both services get the same rules and variables.
func (b *bench) startGate(ctx context.Context, name, binary, store string) (g *gate, err error) {
	g = new(gate)
	if g.store, err = b.start(ctx, store, contender{kind: store}); err != nil {
		return nil, err
	}
	folder, err := b.newFolder(map[string]string{"ratelimit/config/api.yaml": gateRules})
	if err := errors.Join(err, b.reservePorts(&g.grpcPort, &g.httpPort, &g.debugPort)); err != nil {
		return nil, err
	}
	command := pinned(b.serverCores, folder, binary)
	command.Env = []string{
		"HOST=127.0.0.1", "GRPC_HOST=127.0.0.1", "DEBUG_HOST=127.0.0.1", "USE_STATSD=false",
		fmt.Sprint("GRPC_PORT=", g.grpcPort), fmt.Sprint("PORT=", g.httpPort), fmt.Sprint("DEBUG_PORT=", g.debugPort),
		"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + testenv.Address(g.store.port),
		"RUNTIME_ROOT=" + folder, "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false",
	}
	if name == theirGate {
		command.Env = append(command.Env, "DISABLE_STATS=true")
	}
	if g.process, err = b.launch(name, command); err != nil {
		return nil, err
	}
	return g, g.await(ctx, startLimit, startInterval, func() error {
		_, err := httpGet(ctx, g.httpPort, "/healthcheck")
		return err
	})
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

// decisions counts cellgate's decisions.
type decisions struct{ all, inProcess float64 }

// decisions reads cellgate's metrics. envoyproxy/ratelimit has no other way to decide than its store.
func (g *gate) decisions(ctx context.Context) (decisions, error) {
	if g.name != ourGate {
		return decisions{}, nil
	}
	metrics, err := httpGet(ctx, g.debugPort, "/metrics")
	if err != nil {
		return decisions{}, err
	}
	return parseDecisions(string(metrics))
}

func parseDecisions(metrics string) (d decisions, err error) {
	const name = "cellgate_decisions_total"
	for line := range strings.Lines(metrics) {
		if series, ok := strings.CutPrefix(line, name+"{"); ok {
			labels, value, _ := strings.Cut(series, "} ")
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				return d, fmt.Errorf("%s: %w", name, err)
			}
			d.all += n
			if !strings.Contains(labels, `source="store"`) {
				d.inProcess += n
			}
		}
	}
	if d.all == 0 {
		return d, errors.New(name + " has counted nothing")
	}
	return d, nil
}
