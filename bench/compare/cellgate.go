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

// checkRules has cellgate's /check take the user from a header.
const checkRules = "check:\n  descriptors:\n  - entries: [{key: user, header: X-User}]\n"

// inProcessColumn shows whether a turn counts. When its store is late, cellgate decides in process, which saves CPU time.
const inProcessColumn = "% not decided by the store"

func defineCellgate(p *plan, flags *flag.FlagSet) {
	flags.StringVar(&p.gate, "cellgate", "", "cellgate binary (default: build ./cmd/cellgate)")
	shareCores(flags)
}

// cellgate measures cellgate on cellserver beside envoyproxy/ratelimit on Redis.
func (b *bench) cellgate(ctx context.Context) error {
	tree, err := b.openCheckout(ctx, "")
	if err := errors.Join(err, b.build(ctx, ourGate, &b.gate)); err != nil {
		return err
	}
	t := &table{title: "The service and its store together", columns: []string{timeColumn, cpuColumn, inProcessColumn}, compared: 2}
	for _, service := range []struct{ name, binary, store, route string }{
		{ourGate, b.gate, cellserver, viaCheck}, {theirGate, b.ratelimit, plainRedis, viaJSON},
	} {
		if service.binary == "" {
			continue
		}
		fmt.Fprintf(b.progress, "starting and filling %s\n", service.name)
		g, err := b.startGate(ctx, service.name, service.binary, service.store)
		if err != nil {
			return err
		}
		for _, port := range []struct {
			name, protocol string
			number         int
		}{{", gRPC", viaGRPC, g.grpcPort}, {", HTTP", service.route, g.httpPort}} {
			c, err := b.startCallers(tree, job{Interface: port.protocol, URL: testenv.Address(port.number)})
			if err == nil { // or the faster contender would mostly update keys, while the slower one creates them
				_, err = c.callFor(ctx, 0)
			}
			if err != nil {
				return err
			}
			t.add(g.name+port.name, g.withInProcess(b.turnOf(c, g.process, g.store.process)), theirGate+port.name)
		}
	}
	return b.compare(ctx, t, b.rounds)
}

// withInProcess adds inProcessColumn to the figures of a turn.
func (g *gate) withInProcess(turn func(context.Context) (figures, error)) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		before, beforeErr := g.decisions(ctx)
		f, err := turn(ctx)
		after, afterErr := g.decisions(ctx)
		if err := errors.Join(beforeErr, err, afterErr); err != nil {
			return nil, err
		}
		f[inProcessColumn] = 100 * (after.inProcess - before.inProcess) / max(1, after.all-before.all)
		return f, nil
	}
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
	if g.store, err = b.start(ctx, store, contender{kind: store, deployment: defaults}); err != nil {
		return nil, err
	}
	rules := gateRules
	if name == ourGate {
		rules += checkRules
	}
	folder, err := b.newFolder(map[string]string{"ratelimit/config/api.yaml": rules})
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
