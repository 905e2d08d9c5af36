package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

const (
	// keepUpMillis is the longest lag at the end of a round with which a replica counts as keeping up. One
	// that is a fiftieth too slow exceeds it in 8 seconds.
	keepUpMillis = 100
	// overloadedMicros is a median latency that shows a growing queue.
	overloadedMicros = 20_000
)

// The columns of an open loop.
const (
	p50Column, p99Column, p999Column = "p50 µs", "p99 µs", "p99.9 µs"
	appendedColumn, rewrittenColumn  = "MB appended", "MB rewritten"
	lagColumn                        = "replica's lag, ms"
	diskColumn, rewritesColumn       = "bytes to the disk a call", "rewrites"
)

func latencyTable(rate int) *table {
	return &table{title: fmt.Sprintf("%d calls a second", rate), compared: 1,
		columns: []string{p99Column, p50Column, p999Column, busyColumn, appendedColumn, rewrittenColumn, lagColumn}}
}

func defineLatency(p *plan, flags *flag.FlagSet) {
	p.rates = []int{25_000, 50_000, 100_000, 200_000, 300_000, 400_000, 600_000}
	defineCounts(flags, &p.rates, "rates", "calls a second")
	flags.StringVar(&p.points, "points", "", "file for the points, from which bench/plot draws")
}

// A curve is one server's latency against offered load.
type curve struct {
	*server
	points string // lines of CSV
	ended  bool
	remark string // a caption that says why it has ended, if the points do not show that
}

// latency measures latency against offered load. A server's curve ends with the first rate that overloads
// the server or its replica.
func (b *bench) latency(ctx context.Context) error {
	deployed := advised
	deployed.idleReplica = true
	peerName := map[string]string{redisCell: "Redis + redis-cell", redisLua: "Redis + Lua"}[b.peer()]
	names := []string{"cellserver, bare", peerName + ", bare", "cellserver, deployed", peerName + ", deployed"}
	contenders := []contender{{kind: cellserver}, {kind: b.peer()}, {kind: cellserver, deployment: deployed}, {kind: b.peer(), deployment: deployed}}
	var curves []*curve
	for i, c := range contenders {
		s, err := b.startFilled(ctx, names[i], c, longLived)
		if err != nil {
			return err
		}
		s.setPaused(true)
		curves = append(curves, &curve{server: s})
	}
	for _, rate := range b.rates {
		t := latencyTable(rate)
		going := slices.DeleteFunc(slices.Clone(curves), func(c *curve) bool { return c.ended })
		for _, c := range going {
			t.add(c.name, b.openLoop(c.server, rate))
		}
		if err := b.compare(ctx, t, b.rounds); err != nil {
			return err
		}
		for i, c := range going {
			c.add(rate, t.rows[i])
		}
	}
	if b.points == "" {
		return nil
	}
	return os.WriteFile(b.points, []byte(b.formatPoints(curves)), 0o644)
}

// add adds what a row has measured. A rate at which the replica falls behind cannot last, so it gets no point.
func (c *curve) add(rate int, r *row) {
	if r.spread(lagColumn).median > keepUpMillis {
		c.ended, c.remark = true, fmt.Sprintf("# %s: the replica falls behind at %gk calls a second.\n", r.name, float64(rate)/1000)
		return
	}
	p50 := r.spread(p50Column).median
	c.points += fmt.Sprintf("%q,%d,%.0f,%.0f,%.0f\n", r.name, rate, p50, r.spread(p99Column).median, r.spread(p999Column).median)
	c.ended = p50 >= overloadedMicros
}

// formatPoints returns the curves as bench/plot reads them: captions behind "# ", then CSV.
func (b *bench) formatPoints(curves []*curve) string {
	_, version, _ := strings.Cut(firstLine("redis-server", "--version"), "v=")
	version, _, _ = strings.Cut(version, " ")
	captions := fmt.Sprintf("# Deployed: AOF, restricted user, TLS, replica. Bare: none of these. Redis %s.\n", version)
	captions += fmt.Sprintf("# CL.THROTTLE on %g million keys, %d connections, median of %d rounds of %g s.\n",
		float64(b.keys)/1e6, b.clients, b.rounds, b.length.Seconds())
	points := "server,calls_per_second,p50_us,p99_us,p999_us\n"
	for _, c := range curves {
		captions, points = captions+c.remark, points+c.points
	}
	return captions + points
}

var steadySetups = map[string]setup{
	"throttle-bare": {shortLived, deployment{}, ""},
	"throttle":      {shortLived, deployment{saving: byDefault, user: true, tls: true}, "throttle-bare"},
	"written":       {longLived, deployment{saving: byDefault, user: true, tls: true}, ""},
	"check-bare":    {check, deployment{}, ""},
	"check":         {check, deployment{saving: byDefault, user: true, tls: true}, "check-bare"},
	"check-rewrite": {check, deployment{saving: byDefault, user: true, tls: true, noRewrites: true}, "check-bare"},
}

func defineSteady(p *plan, flags *flag.FlagSet) {
	p.rate, p.rows = 100_000, slices.Sorted(maps.Keys(steadySetups))
	defineCount(flags, &p.rate, "rate", "calls a second")
	defineNames(flags, &p.rows, "rows", p.rows)
}

// steady measures cellserver's latency at one rate, for each kind of call and each way to write the AOF.
func (b *bench) steady(ctx context.Context) error {
	t := latencyTable(b.rate)
	for _, name := range b.rows {
		setup := steadySetups[name]
		s, err := b.startFilled(ctx, name, contender{kind: cellserver, deployment: setup.deployment}, setup.form)
		if err != nil {
			return err
		}
		s.setPaused(true)
		t.add(name, b.openLoop(s, b.rate), setup.beside)
	}
	return b.compare(ctx, t, b.rounds)
}

// setPaused stops or continues the server and its replica.
func (s *server) setPaused(paused bool) {
	for ; s != nil; s = s.follower {
		s.process.setPaused(paused)
	}
}

// openLoop returns the turn of a row whose calls become due at a rate. Its server is paused between its
// turns, since even an idle one looks for expired keys for long enough to show in another's p99.
func (b *bench) openLoop(s *server, rate int) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		s.setPaused(false)
		defer s.setPaused(true)
		if err := s.waitQuiet(ctx); err != nil {
			return nil, err
		}
		before, err := s.written(ctx)
		if err != nil {
			return nil, err
		}
		var r loadgen.Result
		var behind float64
		cpu, err := s.cpuOf(ctx, func(begin func()) (err error) {
			if r, err = b.offer(ctx, s, rate, begin); err == nil {
				behind, err = s.replicaBehind(ctx) // at once, since the replica is catching up
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		after, err := s.written(ctx)
		if err == nil && s.noRewrites && after.rewrites == before.rewrites {
			err = errors.New("the turn had no rewrite")
		}
		f := cpuFigures(r.Calls, cpu, r.Elapsed)
		f[p50Column], f[p99Column], f[p999Column] = micros(r.Latency(50)), micros(r.Latency(99)), micros(r.Latency(99.9))
		disk := after.diskBytes - before.diskBytes
		rewritten := min(disk, (after.rewrites-before.rewrites)*after.baseBytes)
		f[appendedColumn], f[rewrittenColumn] = (disk-rewritten)/1e6, rewritten/1e6
		f[diskColumn], f[rewritesColumn] = disk/float64(r.Calls), after.rewrites-before.rewrites
		f[waitColumn] = micros(r.Latency(100)) / 1000
		if behind > 0 {
			f[lagColumn] = 1000 * r.Elapsed.Seconds() * behind / max(behind, after.streamBytes-before.streamBytes)
		}
		return f, err
	}
}

// offer runs the open loop of a turn. A server that begins no rewrite by itself is asked for one early in the turn.
func (b *bench) offer(ctx context.Context, s *server, rate int, begin func()) (loadgen.Result, error) {
	asked := make(chan error, 1)
	connected := func() {
		begin()
		if !s.noRewrites {
			asked <- nil
			return
		}
		time.AfterFunc(b.length/8, func() {
			_, err := s.call(ctx, "BGREWRITEAOF")
			asked <- err
		})
	}
	s.calls.Sleeps = s.replica || b.serverCores == b.clientCores // or else they would get no time
	r, err := b.generate(s, connected, func() (loadgen.Result, error) { return s.calls.Open(ctx, b.clients, float64(rate), b.length) })
	switch {
	case err != nil:
		return r, err
	case r.Calls == 0:
		return r, errors.New("no call became due: raise the rate or -seconds")
	}
	return r, <-asked
}

// written is what a server has written to its disk and its replica so far.
type written struct {
	diskBytes, streamBytes float64
	rewrites, baseBytes    float64 // of its AOF; the size is that of the last rewrite
}

// written must be asked at rest, since Redis counts a rewrite at its beginning and cellserver at its end.
func (s *server) written(ctx context.Context) (w written, err error) {
	var errs [4]error
	w.diskBytes, errs[0] = numberOf(s.proc("io"), "write_bytes")
	w.streamBytes, errs[1] = s.info(ctx, "replication", "master_repl_offset")
	if s.hasAOF() {
		w.rewrites, errs[2] = s.info(ctx, "persistence", "aof_rewrites")
		w.baseBytes, errs[3] = s.info(ctx, "persistence", "aof_base_size")
	}
	return w, errors.Join(errs[:]...)
}
