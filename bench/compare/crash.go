package main

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

const startColumn, aofColumn = "start, s", "AOF, MB"

// crash measures a start after kill -9, when the AOF is as long as the default settings let it become.
func (b *bench) crash(ctx context.Context) error {
	t := &table{title: "After kill -9 at the worst moment", columns: []string{startColumn, aofColumn}, compared: 1}
	kinds := []string{cellserver, b.peer()}
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	for _, kind := range kinds {
		t.add(kind, func(ctx context.Context) (figures, error) { return b.timeCrash(ctx, kind) })
	}
	t.rows[0].beside = kinds
	return b.compare(ctx, t, b.rounds)
}

func (b *bench) timeCrash(ctx context.Context, kind string) (figures, error) {
	s, err := b.startFilled(ctx, kind, contender{kind: kind, deployment: alike}, longLived)
	if err != nil {
		return nil, err
	}
	defer s.remove()
	if err := s.rewriteAOF(ctx); err != nil {
		return nil, err
	}
	// The last moment of a rewrite is hard to hit, so the AOF grows to that size a second time.
	var peak float64
	err = b.callWhile(ctx, s, func(aofBytes float64) bool {
		peak = max(peak, aofBytes)
		return aofBytes == peak
	})
	if err != nil {
		return nil, err
	}
	if _, err := s.call(ctx, "CONFIG", "SET", "auto-aof-rewrite-percentage", "0"); err != nil {
		return nil, err
	}
	if err := b.callWhile(ctx, s, func(aofBytes float64) bool { return aofBytes < peak }); err != nil {
		return nil, err
	}
	s.kill()
	seconds, err := b.timeBoot(ctx, s)
	return figures{startColumn: seconds, aofColumn: peak / 1e6}, err
}

// callWhile saturates a server for as long as the size of its AOF meets a condition.
func (b *bench) callWhile(ctx context.Context, s *server, goesOn func(aofBytes float64) bool) error {
	const depth, length = 64, 100 * time.Millisecond
	for {
		bytes, err := s.info(ctx, "persistence", "aof_current_size")
		if err != nil || !goesOn(bytes) {
			return err
		}
		_, err = b.generate(s, nil, func() (loadgen.Result, error) { return s.calls.Closed(ctx, b.clients, depth, length) })
		if err != nil {
			return err
		}
	}
}
