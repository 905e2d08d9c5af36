package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// laterRecords is how many records the AOF gets after its base.
	laterRecords = 1_000_000
	// tatAhead is how far in the future the TATs are, so that no key expires during the measurement.
	tatAhead = 10 * time.Hour

	fromRDBColumn, fromAOFColumn, sizeColumn = "start from RDB, s", "start from AOF, s", "RDB file, MB"
)

// startup measures how long cellserver and Redis take to start with their keys.
func (b *bench) startup(ctx context.Context) error {
	t := &table{title: "From the launch until the server answers", columns: []string{fromRDBColumn, fromAOFColumn, sizeColumn}, compared: 2}
	for _, kind := range []string{cellserver, plainRedis} {
		t.add(kind, func(ctx context.Context) (figures, error) { return b.timeStarts(ctx, kind) })
	}
	t.rows[0].beside = []string{plainRedis}
	return b.compare(ctx, t, b.rounds)
}

// timeStarts fills a new server and restarts it with an RDB file, and then with an AOF.
func (b *bench) timeStarts(ctx context.Context, kind string) (figures, error) {
	s, err := b.start(ctx, kind, contender{kind: kind, deployment: deployment{noRewrites: true}})
	if err != nil {
		return nil, err
	}
	defer s.remove()
	f := figures{}
	if err := b.storeBuckets(ctx, s, b.keys); err != nil {
		return nil, err
	}
	if _, err := s.call(ctx, "SAVE"); err != nil {
		return nil, err
	}
	file, err := os.Stat(filepath.Join(s.folder, "dump.rdb"))
	if err != nil {
		return nil, err
	}
	f[sizeColumn] = float64(file.Size()) / 1e6
	if f[fromRDBColumn], err = b.restart(ctx, s); err != nil {
		return nil, err
	}

	s.saving = everyCall
	if _, err := s.call(ctx, "CONFIG", "SET", "appendonly", "yes"); err != nil {
		return nil, err
	}
	if err := s.settle(ctx); err != nil { // the base is complete
		return nil, err
	}
	if err := b.storeBuckets(ctx, s, min(b.keys, laterRecords)); err != nil {
		return nil, err
	}
	f[fromAOFColumn], err = b.restart(ctx, s)
	return f, err
}

// storeBuckets stores a TAT in each key: in Unix nanoseconds as redis-cell does, or on Redis in microseconds as gcra.lua does.
func (b *bench) storeBuckets(ctx context.Context, s *server, keys int) error {
	tat := time.Now().Add(tatAhead)
	stored := tat.UnixNano()
	if s.kind == plainRedis {
		stored = tat.UnixMicro()
	}
	set := step(fmt.Sprintf("SET KEY %d PXAT %d", stored, tat.UnixMilli()+1), okReply)
	return b.prepare(ctx, s, onKeys(firstKeys(keys), set))
}

// restart shuts the server down and starts it again. It returns the seconds until the server answers and has all keys.
func (b *bench) restart(ctx context.Context, s *server) (float64, error) {
	if err := s.command.Process.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	select {
	case <-s.exited:
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(startLimit):
		return 0, s.failed(errors.New("it does not shut down"))
	}
	return b.timeBoot(ctx, s)
}

// timeBoot is restart for a server that has ended.
func (b *bench) timeBoot(ctx context.Context, s *server) (float64, error) {
	began := time.Now()
	if err := b.boot(ctx, s, s.name, b.serverCores); err != nil {
		return 0, err
	}
	err := s.requireKeys(ctx, b.keys)
	return time.Since(began).Seconds(), err
}
