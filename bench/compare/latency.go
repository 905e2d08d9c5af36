package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

const (
	// p99Goal is the latency that users plan by.
	p99Goal = time.Millisecond
	// keepUpLag is the longest lag at the end of a round with which a replica counts as keeping up. One
	// that is a fiftieth too slow exceeds it in 8 seconds.
	keepUpLag = 100 * time.Millisecond
	// overloaded is a median latency that shows a growing queue. A server is not offered higher rates.
	overloaded = 20 * time.Millisecond
)

// latencyPlan holds the flags of mode latency.
type latencyPlan struct {
	clients        int
	ladder, steady bool // the parts
	rates          []int
	rows           []steadyRow
	deployment     deployment
	points         string // file
}

func (p *latencyPlan) define(flags *flag.FlagSet) {
	p.ladder, p.steady, p.deployment = true, true, advised
	p.rates = []int{25_000, 50_000, 100_000, 200_000, 300_000, 400_000, 600_000}
	flags.IntVar(&p.clients, "clients", 4, "connections, each of which batches as package limiter does")
	flags.StringVar(&p.points, "points", "", "file for the ladder's points, from which bench/plot draws")
	defineRows(flags, &p.rows, steadyRows, "deployed", func(r steadyRow) string { return r.name })
	flags.Func("part", "ladder or steady (default: both)", func(part string) error {
		if p.ladder, p.steady = part == "ladder", part == "steady"; p.ladder == p.steady {
			return errors.New("neither ladder nor steady")
		}
		return nil
	})
	flags.Func("rates", fmt.Sprint("the ladder, rising, with commas (default ", p.rates, ")"), func(list string) error {
		p.rates = nil
		last := 0
		for field := range strings.SplitSeq(list, ",") {
			rate, err := strconv.Atoi(field)
			if err != nil || rate <= last {
				return fmt.Errorf("%q is not a number above %d", field, last)
			}
			p.rates, last = append(p.rates, rate), rate
		}
		return nil
	})
	flags.Func("without", "what to leave out of the deployed servers: any of aof,user,tls,replica", func(list string) error {
		for part := range strings.SplitSeq(list, ",") {
			switch part {
			case "aof":
				p.deployment.aof = ""
			case "user":
				p.deployment.user = false
			case "tls":
				p.deployment.tls = false
			case "replica":
				p.deployment.replica = false
			default:
				return fmt.Errorf("%q is none of aof, user, tls, replica", part)
			}
		}
		return nil
	})
}

// A curve is one server's latency against offered load.
type curve struct {
	server string
	points []point
}

// A point is what the rounds at one rate have measured.
type point struct {
	rate   int
	rounds []latencies
	writes []writes // of the same rounds
}

// replicaLag returns the median lag at the end of a round, or 0 if there is no replica.
func (p point) replicaLag() time.Duration {
	return time.Duration(medianOf(p.writes, func(w writes) float64 { return float64(w.replicaLag) }))
}

// replicaKeepsUp reports whether the rate may be claimed for a server with a replica.
func (p point) replicaKeepsUp() bool { return p.replicaLag() <= keepUpLag }

// median returns that of one of latencyMetrics, in microseconds.
func (p point) median(metric int) float64 { return medianOf(p.rounds, latencyMetrics[metric]) }

// highestRate returns the highest rate up to which the median p99 is always under p99Goal and the
// replica keeps up, or 0.
func (c curve) highestRate() (rate int) {
	for _, p := range c.points {
		if p.median(1) >= micros(p99Goal) || !p.replicaKeepsUp() {
			break
		}
		rate = p.rate
	}
	return rate
}

// measureLatency measures latency in an open loop: against offered load, and at -rate with each way
// to write the AOF.
func measureLatency(ctx context.Context, b bench) (string, error) {
	all := contenders(b.plan, b.binary, b.cellModule)
	as := func(c contender, name string, d deployment) contender {
		c = c.deployed(d)
		c.name, c.idleReplica = name, true
		return c
	}
	var text strings.Builder
	writeHead(&text, append(b.setting, fact{"deployed", b.latency.deployment.String()}), "Latency in an open loop")
	if b.latency.ladder {
		var servers []contender
		for _, c := range all {
			servers = append(servers, as(c, c.name+" deployed", b.latency.deployment))
		}
		curves, err := b.climb(ctx, append(servers, as(all[0], cellserver+" bare", deployment{})), b.latency.rates)
		if err != nil {
			return "", err
		}
		writeLadder(&text, curves)
		if b.latency.points != "" { // before the second part, which may fail
			if err := os.WriteFile(b.latency.points, []byte(b.formatPoints(curves)), 0o644); err != nil {
				return "", err
			}
		}
	}
	if b.latency.steady {
		var servers []contender
		for _, r := range b.latency.rows {
			c := as(all[0], r.name, r.deployment(b.latency.deployment))
			c.work.Form, _ = loadgen.FormNamed(r.form)
			servers = append(servers, c)
		}
		curves, err := b.climb(ctx, servers, []int{b.rate})
		if err != nil {
			return "", err
		}
		writeSteady(&text, b.latency.rows, curves)
	}
	return text.String(), nil
}

// climb measures all rounds of one rate after the other. A server's curve ends with the first rate
// that overloads it or its replica. Servers are paused between their turns, since even an idle one looks
// for expired keys for long enough to show in another's p99.
func (b bench) climb(ctx context.Context, all []contender, rates []int) ([]curve, error) {
	servers, err := b.startAll(ctx, all, b.folder, b.progress)
	defer stopAll(servers)
	if err != nil {
		return nil, err
	}
	curves := make([]curve, len(servers))
	var keepingUp []int
	for i, s := range servers {
		curves[i].server, keepingUp = s.name, append(keepingUp, i)
		s.setPaused(true)
		defer s.setPaused(false)
	}
	for _, rate := range rates {
		points := make([]point, len(servers))
		for round := range b.rounds {
			for j := range keepingUp {
				i := keepingUp[(round+j)%len(keepingUp)]
				points[i].rate = rate
				if err := b.offer(ctx, servers[i], &points[i]); err != nil {
					return nil, err
				}
				fmt.Fprintf(b.progress, "%d a second, round %d of %d: %s, p99 %.0f µs\n", rate, round+1, b.rounds, servers[i].name, points[i].rounds[round].p99)
			}
		}
		var still []int
		for _, i := range keepingUp {
			if curves[i].points = append(curves[i].points, points[i]); points[i].median(0) < micros(overloaded) && points[i].replicaKeepsUp() {
				still = append(still, i)
			}
		}
		keepingUp = still
	}
	return curves, nil
}

// setPaused stops or continues the server and its replica.
func (s *server) setPaused(paused bool) {
	for ; s != nil; s = s.replica {
		_ = setStopped(s.process.Process, paused) // if the process is gone, the next call on it says so
	}
}
