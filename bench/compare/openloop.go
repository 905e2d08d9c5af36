package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

const (
	// p99Bar is the latency that users plan by.
	p99Bar = time.Millisecond
	// rateBar is how many times the reference's highest rate within p99Bar cellserver is to reach.
	rateBar = 5.0
	// overloaded is a median latency that shows a growing queue. A server is not offered higher rates
	// in that round.
	overloaded = 20 * time.Millisecond
	// steadyFactor is how much longer a measurement at -rate is than a step of the ladder: long enough
	// for an AOF rewrite to become due.
	steadyFactor = 16
)

// ladder is the offered rates, in calls per second.
var ladder = []int{
	25_000, 50_000, 75_000, 100_000, 125_000, 150_000, 175_000, 200_000, 250_000, 300_000, 400_000, 500_000, 625_000, 750_000,
	875_000, 1_000_000, 1_250_000, 1_500_000, 1_750_000, 2_000_000, 2_500_000, 3_000_000, 4_000_000, 5_000_000,
}

// A curve is one server's latency against offered load.
type curve struct {
	server string
	points []point
}

// A point is the latencies of each round at one rate.
type point struct {
	rate   int
	rounds []latencies
}

// median returns that of one of latencyMetrics, in microseconds.
func (p point) median(metric int) float64 { return medianOf(p.rounds, latencyMetrics[metric]) }

// highestRate returns the highest rate up to which the median p99 is always under p99Bar, or 0.
func (c curve) highestRate() (rate int) {
	for _, p := range c.points {
		if p.median(1) >= micros(p99Bar) {
			break
		}
		rate = p.rate
	}
	return rate
}

// measureLatency measures latency in an open loop: against offered load, and that of cellserver at
// -rate with an AOF.
func measureLatency(ctx context.Context, b bench) (string, error) {
	all := contenders(b.plan, b.binary, b.cellModule)
	curves, err := b.climb(ctx, all)
	if err != nil {
		return "", err
	}
	if b.plot != "" { // before the second part, which may fail
		if err := writePlot(b.plot, b.plotTitle(), curves); err != nil {
			return "", err
		}
	}
	steady, err := b.holdRate(ctx, withAOFs(all[0]))
	if err != nil {
		return "", err
	}
	return formatLatency(b.setting, curves, steady), nil
}

func (b bench) plotTitle() string {
	_, version, _ := strings.Cut(firstLine("redis-server", "--version"), "v=")
	version, _, _ = strings.Cut(version, " ")
	return fmt.Sprintf("Latency of CL.THROTTLE on %s live keys, from %d connections; the reference runs on Redis %s",
		shortNumber(b.work.Keys), b.connections, version)
}

// withAOFs returns a contender without an AOF, with one that is never rewritten, and with the usual one.
func withAOFs(c contender) []contender {
	growing := c.withPolicy(everySecond)
	growing.name += ", no rewrite"
	growing.argv = append(growing.argv, "--auto-aof-rewrite-percentage", "0")
	return []contender{c, growing, c.withPolicy(everySecond)}
}

// climb offers the rates of the ladder to all servers in each round. The curves end with the last rate
// that was offered in all rounds.
func (b bench) climb(ctx context.Context, all []contender) ([]curve, error) {
	servers, err := b.startAll(ctx, all, b.folder, b.progress)
	defer stopAll(servers)
	if err != nil {
		return nil, err
	}
	curves := newCurves(servers, ladder)
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "round %d of %d\n", round+1, b.rounds)
		overloads := make([]int, len(servers)) // in a row: a single one may be a stall of the machine
		for step := range ladder {
			for j := range servers {
				i := (round + j) % len(servers)
				if overloads[i] == 2 {
					continue
				}
				measured, err := b.offer(ctx, servers[i], &curves[i].points[step], b.length())
				if err != nil {
					return nil, err
				}
				if overloads[i]++; measured.p50 < micros(overloaded) {
					overloads[i] = 0
				}
			}
		}
	}
	for i := range curves {
		curves[i].points = slices.DeleteFunc(curves[i].points, func(p point) bool { return len(p.rounds) < b.rounds })
	}
	return curves, nil
}

// holdRate offers -rate to each server in each round.
func (b bench) holdRate(ctx context.Context, all []contender) ([]curve, error) {
	servers, err := b.startAll(ctx, all, b.folder, b.progress)
	defer stopAll(servers)
	if err != nil {
		return nil, err
	}
	curves := newCurves(servers, []int{b.rate})
	for round := range b.rounds {
		fmt.Fprintf(b.progress, "round %d of %d at %d a second\n", round+1, b.rounds, b.rate)
		for j := range servers {
			i := (round + j) % len(servers)
			if _, err := b.offer(ctx, servers[i], &curves[i].points[0], steadyFactor*b.length()); err != nil {
				return nil, err
			}
		}
	}
	return curves, nil
}

func newCurves(servers []*server, rates []int) []curve {
	curves := make([]curve, len(servers))
	for i, s := range servers {
		curves[i].server = s.name
		for _, rate := range rates {
			curves[i].points = append(curves[i].points, point{rate: rate})
		}
	}
	return curves
}

// offer adds a round to the point, and waits until the server is at rest.
func (b bench) offer(ctx context.Context, s *server, p *point, length time.Duration) (latencies, error) {
	r, err := client{b.clientCores}.run(s, func() (loadgen.Result, error) {
		return s.calls.Open(ctx, b.connections, float64(p.rate), length)
	})
	if err != nil {
		return latencies{}, err
	}
	at := func(percentile float64) float64 { return micros(r.Latency(percentile)) }
	measured := latencies{p50: at(50), p99: at(99), p999: at(99.9), max: at(100)}
	p.rounds = append(p.rounds, measured)
	return measured, s.settle(ctx)
}

// formatLatency returns the report as markdown. The first curve is ours.
func formatLatency(setting []fact, curves, steady []curve) string {
	var text strings.Builder
	writeHead(&text, setting, "Latency in an open loop")
	writeCurves(&text, "Against offered load", curves)
	fmt.Fprintf(&text, "\n## Highest rate with p99 under %v\n\n", p99Bar)
	fmt.Fprintf(&text, "| server | calls/s | ratio of %s | bar | verdict |\n| --- | ---: | ---: | ---: | --- |\n", curves[0].server)
	for i, c := range curves {
		fmt.Fprintf(&text, "| %s | %d |", c.server, c.highestRate())
		ratio := float64(curves[0].highestRate()) / float64(c.highestRate())
		switch {
		case i == 0 || c.highestRate() == 0:
			text.WriteString(" | | |\n")
		case c.server != redisCell:
			fmt.Fprintf(&text, " %.1f | | |\n", ratio)
		case ratio >= rateBar:
			fmt.Fprintf(&text, " %.1f | %.1f | pass |\n", ratio, rateBar)
		default:
			fmt.Fprintf(&text, " %.1f | %.1f | FAIL |\n", ratio, rateBar)
		}
	}
	writeCurves(&text, "At a steady rate", steady)
	return text.String()
}

func writeCurves(text *strings.Builder, title string, curves []curve) {
	fmt.Fprintf(text, "\n## %s, median of the rounds\n\n", title)
	text.WriteString("| server | calls/s | p50 µs | p99 µs | p99.9 µs | longest µs | range of p99 |\n")
	text.WriteString("| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n")
	for _, c := range curves {
		for _, p := range c.points {
			fmt.Fprintf(text, "| %s | %d |", c.server, p.rate)
			for metric := range latencyMetrics {
				fmt.Fprintf(text, " %.0f |", p.median(metric))
			}
			p99 := spreadOver(p.rounds, latencyMetrics[1])
			fmt.Fprintf(text, " %.0f..%.0f |\n", p99.min, p99.max)
		}
	}
}
