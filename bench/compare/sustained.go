package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A route is the way that calls take.
type route int

const (
	toOneServer route = iota
	toMaster          // of three nodes
	throughRelay
)

// A scene is a row of mode sustained.
type scene struct {
	kind string // or besidePeer
	deployment
	inMemory  bool // its files are on a tmpfs
	neighbour neighbour
	route     route
	beside    []string
}

var (
	defaults = deployment{saving: byDefault}
	alike    = deployment{saving: longLimits} // for servers with other defaults
	scenes   = map[string]scene{
		"bare":       {kind: cellserver},
		"floor":      {kind: cellserver, neighbour: writesAsMuch, beside: []string{"bare"}},
		"durable":    {kind: cellserver, deployment: defaults, beside: []string{"bare", "floor", "baseline", "redis"}},
		"baseline":   {kind: baseline, deployment: alike, beside: []string{"bare"}},
		"redis":      {kind: besidePeer, deployment: alike},
		"tmpfs":      {kind: cellserver, deployment: defaults, inMemory: true, beside: []string{"bare"}},
		"rewrite":    {kind: cellserver, deployment: deployment{saving: byDefault, noRewrites: true}, inMemory: true, beside: []string{"tmpfs"}},
		"busy-bare":  {kind: cellserver, neighbour: keepsDiskBusy},
		"busy":       {kind: cellserver, deployment: defaults, neighbour: keepsDiskBusy, beside: []string{"busy-bare", "busy-redis"}},
		"busy-redis": {kind: besidePeer, deployment: alike, neighbour: keepsDiskBusy},
		"copy":       {kind: cellserver, deployment: defaults, neighbour: copiesFiles, beside: []string{"copy-bare", "copy-old"}},
		"copy-bare":  {kind: cellserver, neighbour: copiesFiles},
		"copy-old":   {kind: baseline, deployment: alike, neighbour: copiesFiles},
		"master":     {kind: cellserver, deployment: defaults, route: toMaster, beside: []string{"durable"}},
		"relay":      {kind: cellserver, deployment: defaults, route: throughRelay, beside: []string{"master"}},
	}
)

func defineSustained(p *plan, flags *flag.FlagSet) {
	p.rate, p.rows = 200_000, []string{"bare", "durable"}
	defineCount(flags, &p.rate, "rate", "calls a second")
	defineNames(flags, &p.rows, "rows", slices.Sorted(maps.Keys(scenes)))
	flags.StringVar(&p.form, "form", longLived, "of the calls: plain; without Redis, any that bench/load has")
	defineBaseline(p, flags)
}

// sustained measures latency with the default settings, in turns that are long enough for many rewrites.
func (b *bench) sustained(ctx context.Context) error {
	form, err := loadgen.FormNamed(b.form)
	if err != nil {
		return err
	}
	runsBaseline := slices.ContainsFunc(b.rows, func(row string) bool { return scenes[row].kind == baseline })
	if runsBaseline != (b.baseline != "") {
		return errors.New("the rows baseline and copy-old need -baseline, and it needs one of them")
	}
	t := &table{title: fmt.Sprintf("%d calls a second for %v", b.rate, b.length), compared: 1, columns: []string{
		p99Column, p50Column, p999Column, waitColumn, rateColumn, diskColumn, rewritesColumn, lagColumn}}
	for _, name := range b.rows {
		t.add(name, func(ctx context.Context) (figures, error) { return b.sustain(ctx, name, form) }, scenes[name].beside...)
	}
	return b.compare(ctx, t, b.rounds)
}

// sustain is one turn. It has servers of its own, since a cluster cannot be paused.
func (b *bench) sustain(ctx context.Context, name string, form loadgen.Form) (f figures, err error) {
	scene, parent := scenes[name], b.folder
	if scene.inMemory {
		parent = "/dev/shm"
	}
	turn := &bench{plan: b.plan, progress: b.progress}
	if turn.folder, err = os.MkdirTemp(parent, "cellserver-compare-"); err != nil {
		return nil, err
	}
	defer turn.close()
	s, err := turn.startScene(ctx, name, form)
	if err != nil {
		return nil, err
	}
	if err := s.rewriteAOF(ctx); err != nil {
		return nil, err
	}
	writing, stop := context.WithCancel(ctx)
	wrote := make(chan error)
	go func() { wrote <- scene.neighbour.write(writing, turn.folder, b.rate) }()
	f, err = turn.openLoop(s, b.rate)(ctx)
	stop()
	return f, errors.Join(err, <-wrote)
}

// startScene starts and fills the servers of a row, and returns the one that decides.
func (b *bench) startScene(ctx context.Context, name string, form loadgen.Form) (*server, error) {
	scene := scenes[name]
	c := contender{kind: scene.kind, deployment: scene.deployment, policies: form.Policy}
	if c.kind == besidePeer {
		c.kind = b.peer()
	}
	if scene.route == toOneServer {
		return b.startFilled(ctx, name, c, b.form)
	}
	fmt.Fprintf(b.progress, "starting and filling %s\n", name)
	c.replica = true
	nodes, ports, err := b.startCluster(ctx, c, b.serverCores, b.clientCores, b.clientCores)
	if err != nil {
		return nil, err
	}
	master, entry := nodes[0], ports[0]
	master.follower = nodes[1]
	if scene.route == throughRelay {
		entry = ports[1]
	}
	err = b.fill(ctx, master, entry.port, form)
	return master, errors.Join(err, nodes[1].rewriteAOF(ctx), nodes[2].rewriteAOF(ctx))
}

// startCluster starts a node on each set of cores, and returns them with their standalone ports. The first
// is the master.
func (b *bench) startCluster(ctx context.Context, c contender, cores ...string) (nodes []*server, ports []endpoint, err error) {
	nodes, ports = make([]*server, len(cores)), make([]endpoint, len(cores))
	var addresses []string
	for i := range nodes {
		nodes[i], err = b.newServer(c)
		if err = errors.Join(err, b.reservePorts(&ports[i].port)); err != nil {
			return nil, nil, err
		}
		addresses = append(addresses, testenv.Address(nodes[i].port))
	}
	name := "master"
	for i, s := range nodes {
		s.options = []string{"--cluster-enabled", "yes", "--cluster-nodes", strings.Join(addresses, " "), "--standalone-port", strconv.Itoa(ports[i].port)}
		if err := b.boot(ctx, s, name, cores[i]); err != nil {
			return nil, nil, err
		}
		ports[i].process, name = s.process, "relay"
	}
	for _, replica := range nodes[1:] {
		err = errors.Join(err, awaitLink(ctx, replica))
	}
	return nodes, ports, err
}

// rewriteAOF gives the AOF, if there is one, a base with all keys.
func (s *server) rewriteAOF(ctx context.Context) error {
	if !s.hasAOF() {
		return nil
	}
	err := s.await(ctx, startLimit, quietInterval, func() error { // another may be running
		_, err := s.call(ctx, "BGREWRITEAOF")
		return err
	})
	if err != nil {
		return err
	}
	return s.settle(ctx)
}
