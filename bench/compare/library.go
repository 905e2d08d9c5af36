package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

type language int

const (
	golang language = iota
	python
	node
)

// interfaces are the ways to use our libraries, each with its usual peer.
var interfaces = map[string]struct {
	language language
	peer     string
}{
	"go":       {golang, "redis_rate"},
	"python":   {python, "limits"},
	"asyncio":  {python, "limits, blocking"},
	"node":     {node, "rate-limiter-flexible"},
	"net/http": {golang, "redis_rate"},
	"fastapi":  {python, "slowapi"},
	"flask":    {python, "Flask-Limiter"},
	"django":   {python, "django-ratelimit"},
	"express":  {node, "express-rate-limit"},
	"fastify":  {node, "@fastify/rate-limit"},
	"hono":     {node, "hono-rate-limiter"},
}

var (
	libraries  = []string{"python", "asyncio", "node", "go"}
	frameworks = []string{"fastapi", "flask", "django", "express", "fastify", "hono", "net/http"}
)

// The ways in which a library reaches its store.
const (
	plainStore   = "plain"
	tlsStore     = "tls"
	clusterStore = "cluster" // of one master
)

// widePolicy is like the policy api, but an application's one caller does not reach its limits.
const widePolicy = "\nwide minute 10000000/1m\nwide month 1000000000/month\n"

// warmUpTurns is for how many turns' length a new process calls first, so that Node has compiled its code.
const warmUpTurns = 20

func defineLibrary(p *plan, flags *flag.FlagSet) {
	p.rows, p.stores = libraries, []string{plainStore}
	defineNames(flags, &p.rows, "rows", slices.Sorted(maps.Keys(interfaces)))
	flags.BoolFunc("frameworks", "short for -rows "+strings.Join(frameworks, ","), func(string) error { p.rows = frameworks; return nil })
	defineNames(flags, &p.stores, "stores", []string{plainStore, tlsStore, clusterStore})
	defineRelease(p, flags)
	shareCores(flags)
}

// shareCores changes the default to two cores for all. A process with one core would hide what it costs to
// hand a call to another thread.
func shareCores(flags *flag.FlagSet) {
	for _, name := range []string{"server-cores", "client-cores"} {
		cores := flags.Lookup(name)
		cores.DefValue = "0,1"
		_ = cores.Value.Set(cores.DefValue) // any string is valid
	}
}

// library measures our libraries and their middleware on cellserver, beside their peers on Redis.
func (b *bench) library(ctx context.Context) error {
	trees, err := b.openCheckouts(ctx)
	if err != nil {
		return err
	}
	for _, store := range b.stores {
		for _, name := range b.rows {
			running := len(b.cleanups)
			if err := b.compareInterface(ctx, trees, name, store); err != nil {
				return err
			}
			b.closeFrom(running)
		}
	}
	return nil
}

func (b *bench) compareInterface(ctx context.Context, trees []*checkout, name, store string) error {
	policies, err := os.ReadFile(filepath.Join(trees[0].dir, "deploy", "policies.conf"))
	if err != nil {
		return err
	}
	ours, ourJob, ourErr := b.startStore(ctx, contender{kind: cellserver, policies: string(policies) + widePolicy}, store)
	theirs, theirJob, err := b.startStore(ctx, contender{kind: plainRedis}, store)
	if err := errors.Join(ourErr, err); err != nil {
		return err
	}
	ourJob.Interface, theirJob.Interface, theirJob.Call = name, name, peerCall

	t := &table{title: fmt.Sprintf("%s, %s store, %d at a time", name, store, b.clients), columns: callColumns, compared: len(callColumns)}
	calls, start := []string{ruleCall, closedCall, policyCall, reserveCall}, b.startLibrary
	if slices.Contains(frameworks, name) {
		t.title = "What a limit adds in " + t.title
		calls = []string{ruleCall, policyCall}
		if start, err = b.besideNoLimit(ctx, trees[0], ourJob); err != nil {
			return err
		}
	}
	peer := interfaces[name].peer
	turn, err := start(ctx, trees[0], theirJob, theirs)
	if err != nil {
		return err
	}
	t.add(peer, turn)
	for _, tree := range trees {
		for _, call := range calls {
			ourJob.Call = call
			if turn, err = start(ctx, tree, ourJob, ours); err != nil {
				return err
			}
			beside := peer
			if call == reserveCall {
				beside = policyCall + tree.suffix
			}
			t.add(call+tree.suffix, turn, beside, call+baselineSuffix)
		}
	}
	return b.compare(ctx, t, b.rounds)
}

// startStore starts a server with its default settings, and returns the part of a job that leads to it.
func (b *bench) startStore(ctx context.Context, c contender, store string) (s *server, j job, err error) {
	c.saving, c.tls, j.Cluster = byDefault, store == tlsStore, store == clusterStore
	if j.Cluster {
		var bus int
		if err := b.reservePorts(&bus); err != nil {
			return nil, j, err
		}
		c.options = []string{"--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus), "--cluster-announce-ip", "127.0.0.1"}
	}
	if s, err = b.start(ctx, c.kind, c); err != nil {
		return nil, j, err
	}
	if j.URL = "redis://" + testenv.Address(s.port); c.tls {
		j.URL = "rediss://" + testenv.Address(s.tlsPort)
	}
	if j.Cluster {
		err = s.takeAllSlots(ctx)
	}
	return s, j, err
}

func (s *server) takeAllSlots(ctx context.Context) error {
	if _, err := s.call(ctx, "CLUSTER", "ADDSLOTSRANGE", "0", "16383"); err != nil {
		return err
	}
	return s.await(ctx, startLimit, quietInterval, func() error {
		_, err := s.call(ctx, "GET", "any")
		return err
	})
}

// A rowStarter starts the processes of a row, and returns the row's turn.
type rowStarter func(context.Context, *checkout, job, *server) (func(context.Context) (figures, error), error)

func (b *bench) startLibrary(ctx context.Context, tree *checkout, j job, store *server) (func(context.Context) (figures, error), error) {
	c, err := b.startCallers(tree, j)
	if err != nil {
		return nil, err
	}
	_, err = c.callFor(ctx, warmUpTurns*b.length)
	return b.turnOf(c, c.process, store.process), err
}

// alternations is how often a turn switches between two applications. What a limit adds is a small difference
// of two large times, and the speed of a shared machine drifts by more within a second.
const alternations = 10

// besideNoLimit starts the job's application without a limit. The figures of its rows are differences to that.
func (b *bench) besideNoLimit(ctx context.Context, tree *checkout, j job) (rowStarter, error) {
	j.Call = noLimit
	plain, plainCallers, err := b.startApplication(ctx, tree, j)
	return func(ctx context.Context, tree *checkout, j job, store *server) (func(context.Context) (figures, error), error) {
		limited, c, err := b.startApplication(ctx, tree, j)
		return func(ctx context.Context) (figures, error) {
			var with, without cost
			before, err := store.info(ctx, "stats", "total_commands_processed")
			for i := 0; i < alternations && err == nil; i++ {
				length := 1 + b.length/alternations
				err = errors.Join(with.addTurn(ctx, c, length, limited, store.process), without.addTurn(ctx, plainCallers, length, plain))
			}
			after, afterErr := store.info(ctx, "stats", "total_commands_processed")
			if err = errors.Join(err, afterErr); err == nil && after-before < float64(with.calls) {
				err = limited.failed(errors.New("the store did not decide on every request"))
			}
			added := with.figures()
			for column, figure := range without.figures() {
				added[column] -= figure
			}
			return added, err
		}, err
	}, err
}

// startApplication returns a job's application, and callers that request its route.
func (b *bench) startApplication(ctx context.Context, tree *checkout, j job) (*process, *callers, error) {
	var port int
	portErr := b.reservePorts(&port)
	j.Listen = testenv.Address(port)
	command, err := b.jobCommand(tree, j)
	if err := errors.Join(portErr, err); err != nil {
		return nil, nil, err
	}
	application, err := b.launch(j.Interface+" "+j.Call, command)
	if err != nil {
		return nil, nil, err
	}
	err = application.await(ctx, time.Minute, quietInterval, func() error {
		_, err := httpGet(ctx, port, "/")
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	c, err := b.startCallers(tree, job{Interface: viaGet, URL: j.Listen})
	if err == nil {
		_, err = c.callFor(ctx, warmUpTurns*b.length)
	}
	return application, c, err
}
