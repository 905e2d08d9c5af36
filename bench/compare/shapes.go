package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// A shape is a way in which clients send CL.THROTTLE.
type shape struct {
	name        string
	depth       int // calls in a pipeline; 0: each call has a new connection
	transaction int // calls between MULTI and EXEC
	script      string
	handshake   [][]string // of a new connection
}

const throttleScript = "return redis.call('CL.THROTTLE', KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])"

var shapes = []shape{
	{name: "multi-1", depth: 1, transaction: 1},
	{name: "multi-16", depth: 16, transaction: 1},
	{name: "redis-py", depth: 10, transaction: 10},
	{name: "script-1", depth: 1, script: throttleScript},
	{name: "script-16", depth: 16, script: throttleScript},
	{name: "connect"},
	{name: "handshake", handshake: [][]string{{"AUTH", appUser, appPassword}, {"SELECT", "0"}}},
}

const (
	// connectingClients is how many clients connect at once.
	connectingClients = 10
	// maxConnects is the most connections of one turn. With many more, the client would spend its
	// time looking for a port that is not in TIME_WAIT.
	maxConnects = 10_000
)

func defineShapes(p *plan, flags *flag.FlagSet) {
	p.references, p.depths = []string{p.peer()}, []int{1, 16}
	flags.Func("rows", "names of the rows, with commas (default: all)", func(text string) error {
		p.rows = strings.Split(text, ",")
		return nil
	})
	flags.StringVar(&p.traffic, "traffic", "", "a folder whose "+trafficFile+" has the rows, in place of the shapes of CL.THROTTLE")
	flags.BoolVar(&p.bare, "bare", false, "with -traffic: turn persistence off, in place of each server's default settings")
	defineCounts(flags, &p.depths, "depths", "with -traffic: lengths of the pipelines")
	defineBaseline(p, flags)
}

// chosen returns the rows that -rows names, or all of them.
func chosen[Row any](all []Row, names []string, nameOf func(Row) string) (rows []Row, err error) {
	if names == nil {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(r Row) bool { return nameOf(r) == name })
		if i < 0 {
			return nil, fmt.Errorf("-rows: there is no row %q", name)
		}
		rows = append(rows, all[i])
	}
	return rows, nil
}

// shapes measures the CPU time of a call on bare servers, in each shape.
func (b *bench) shapes(ctx context.Context) error {
	if b.traffic != "" {
		return b.replayTraffic(ctx)
	}
	rows, err := chosen(shapes, b.rows, func(s shape) string { return s.name })
	if err != nil {
		return err
	}
	kinds, servers, err := b.startAll(ctx, deployment{}, longLived)
	if err != nil {
		return err
	}
	for _, s := range servers {
		if _, err := s.call(ctx, "ACL", "SETUSER", appUser, "on", ">"+appPassword, "~*", "&*", "+@all"); err != nil {
			return err
		}
	}
	for _, shape := range rows {
		t := cpuTable(shape.name)
		for _, s := range servers {
			if err := s.setShape(ctx, shape); err != nil {
				return err
			}
			if shape.depth > 0 {
				t.add(s.name, b.closedLoop(s, shape.depth))
				continue
			}
			t.add(s.name, b.costOfLoop(s, func(ctx context.Context) (loadgen.Result, error) {
				return s.calls.Reconnecting(ctx, connectingClients, min(b.keys, maxConnects), shape.handshake...)
			}))
		}
		t.rows[0].beside = kinds
		if err := b.compare(ctx, t, b.rounds); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) setShape(ctx context.Context, shape shape) (err error) {
	var sha string
	if shape.script != "" && s.kind != redisLua { // whose call is a script already
		sha, err = s.call(ctx, "SCRIPT", "LOAD", shape.script)
	}
	s.calls.SetShape(loadgen.Shape{Script: sha, Transaction: shape.transaction})
	return err
}
