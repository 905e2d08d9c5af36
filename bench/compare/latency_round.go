package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// writes is what a server has written to its disk and its replica in one round.
type writes struct {
	rewrites       int64 // the last of which may have ended after the calls
	diskBytes      int64
	rewrittenBytes int64 // of those, as the base of a rewrite
	replicaLag     time.Duration
	coreBusy       float64 // the share of a core that all this and the calls took
}

// counters are those of a server at one moment.
type counters struct {
	rewrites, diskBytes, streamBytes int64
	cpu                              cpuTimes
}

func (s *server) counters(ctx context.Context) (t counters, err error) {
	if t.rewrites, err = s.rewrites(ctx); err != nil {
		return t, err
	}
	if t.streamBytes, err = s.infoNumber(ctx, "replication", "master_repl_offset"); err != nil {
		return t, err
	}
	if t.cpu, err = s.cpu(); err != nil {
		return t, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.process.Process.Pid))
	if err != nil {
		return t, err
	}
	t.diskBytes, err = strconv.ParseInt(infoField(string(text), "write_bytes"), 10, 64)
	return t, err
}

// rewrites returns how many rewrites of its AOF the server has made. Ask it at rest, since
// Redis counts one at its beginning and cellserver at its end.
func (s *server) rewrites(ctx context.Context) (int64, error) {
	return s.infoNumber(ctx, "persistence", "aof_rewrites")
}

// offer adds a round to the point, on a paused server, which it leaves at rest and paused again.
func (b bench) offer(ctx context.Context, s *server, p *point) error {
	s.setPaused(false)
	defer s.setPaused(true)
	if err := s.waitQuiet(ctx); err != nil {
		return err
	}
	before, err := s.counters(ctx)
	if err != nil {
		return err
	}
	r, err := b.callAndRewrite(ctx, s, p.rate)
	if err != nil {
		return err
	}
	behind, behindErr := s.replicaBehind(ctx) // first, since the replica is catching up
	if err := errors.Join(behindErr, s.settle(ctx)); err != nil {
		return err
	}
	settled, err := s.counters(ctx)
	if err != nil {
		return err
	}
	spent, err := settled.cpu.since(before.cpu)
	if err != nil {
		return err
	}
	w := writes{rewrites: settled.rewrites - before.rewrites, diskBytes: settled.diskBytes - before.diskBytes,
		coreBusy: float64(spent) / float64(r.Elapsed)}
	if behind > 0 {
		w.replicaLag = time.Duration(float64(r.Elapsed) * float64(behind) / float64(max(behind, settled.streamBytes-before.streamBytes)))
	}
	if s.rewritesEachRound && w.rewrites == 0 {
		return fmt.Errorf("%s: the round had no rewrite", s.name)
	}
	if w.rewrites > 0 {
		base, err := s.infoNumber(ctx, "persistence", "aof_base_size")
		if err := errors.Join(err, s.waitSaved(ctx, pollInterval)); err != nil {
			return err
		}
		w.rewrittenBytes = min(w.diskBytes, w.rewrites*base)
	}
	p.rounds, p.writes = append(p.rounds, latenciesOf(r)), append(p.writes, w)
	return nil
}

// callAndRewrite runs the open loop of a round, and meanwhile asks for the round's rewrite, if it has one.
func (b bench) callAndRewrite(ctx context.Context, s *server, rate int) (loadgen.Result, error) {
	asked := make(chan error, 1)
	if s.rewritesEachRound {
		s.calls.Connected = func() {
			time.AfterFunc(b.length()/8, func() {
				_, err := s.call(ctx, "BGREWRITEAOF")
				asked <- err
			})
		}
		defer func() { s.calls.Connected = nil }()
	} else {
		asked <- nil
	}
	s.calls.Sleeps = s.replica != nil
	r, err := client{b.clientCores}.run(s, func() (loadgen.Result, error) {
		return s.calls.Open(ctx, b.latency.clients, float64(rate), b.length())
	})
	if err != nil {
		return r, err
	}
	return r, <-asked
}
