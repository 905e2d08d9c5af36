package main

import (
	"context"
	"fmt"
	"os"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// replayTraffic measures the CPU time of each row of -traffic, on cellserver and on Redis without a module.
func (b *bench) replayTraffic(ctx context.Context) error {
	rows, err := readTraffic(os.DirFS(b.traffic))
	if err == nil {
		rows, err = chosen(rows, b.rows, func(r *trafficRow) string { return r.name })
	}
	if err != nil {
		return err
	}
	kinds, d := []string{cellserver, plainRedis}, deployment{saving: byDefault}
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	if b.bare {
		d.saving = nothing
	}
	var servers []*server
	for _, kind := range kinds {
		s, err := b.start(ctx, kind, contender{kind: kind, deployment: d})
		if err != nil {
			return err
		}
		servers = append(servers, s)
	}
	for _, row := range rows {
		for _, s := range servers {
			if err := b.prepareTraffic(ctx, s, row); err != nil {
				return fmt.Errorf("%s on %s: %w", row.name, s.name, err)
			}
		}
		for _, depth := range b.depths {
			if depth > 1 && len(row.traffic) > 1 {
				continue // a client that waits for replies within a call sends no pipelines of calls
			}
			t := cpuTable(fmt.Sprintf("%s, in pipelines of %d", row.name, depth))
			for _, s := range servers {
				t.add(s.name, b.costOfTraffic(s, row, depth), plainRedis)
			}
			t.rows[0].beside = kinds
			if err := b.compare(ctx, t, b.rounds); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) replayOf(s *server, row *trafficRow, traffic loadgen.Traffic, depth int) loadgen.Replay {
	return loadgen.Replay{Address: testenv.Address(s.port), Traffic: traffic, Keys: min(b.keys, row.keys), Connections: b.clients, Depth: depth}
}

// prepareTraffic leaves a server with the row's scripts, and with the keys of one call of each caller.
func (b *bench) prepareTraffic(ctx context.Context, s *server, row *trafficRow) error {
	if _, err := s.call(ctx, "FLUSHALL"); err != nil {
		return err
	}
	for _, script := range row.scripts {
		if _, err := s.call(ctx, "SCRIPT", "LOAD", script); err != nil {
			return err
		}
	}
	for _, traffic := range []loadgen.Traffic{{row.first}, row.traffic} {
		if len(traffic[0]) == 0 {
			continue
		}
		if err := b.onClientCores(func() error { return b.replayOf(s, row, traffic, stepDepth).Fill(ctx) }); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}

func (b *bench) costOfTraffic(s *server, row *trafficRow, depth int) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		replay, r := b.replayOf(s, row, row.traffic, depth), loadgen.Result{}
		cpu, err := s.cpuOf(ctx, func(begin func()) error {
			replay.Connected = begin
			return b.onClientCores(func() (err error) {
				r, err = replay.Run(ctx, b.length)
				return err
			})
		})
		return cpuFigures(r.Calls, cpu, r.Elapsed), err
	}
}
