package main

import (
	"fmt"
	"strings"
)

const (
	pointHead = "| server | calls/s | p50 µs | p99 µs | p99.9 µs | longest µs | range of p99 | core busy | rewrites | replica's lag, ms |"
	pointRule = "| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
)

// writePoint gives no latencies for a rate at which the replica falls behind, since that cannot last.
func writePoint(text *strings.Builder, server string, p point) {
	var rewrites int64
	for _, w := range p.writes {
		rewrites += w.rewrites
	}
	p99 := spreadOver(p.rounds, latencyMetrics[1])
	figures := fmt.Sprintf("%.0f | %.0f | %.0f | %.0f | %.0f..%.0f", p.median(0), p.median(1), p.median(2), p.median(3), p99.min, p99.max)
	if !p.replicaKeepsUp() {
		figures = "the replica falls behind |  |  |  | "
	}
	fmt.Fprintf(text, "| %s | %d | %s | %.0f%% | %d | %d |", server, p.rate, figures,
		100*medianOf(p.writes, func(w writes) float64 { return w.coreBusy }), rewrites, p.replicaLag().Milliseconds())
}

func writeLadder(text *strings.Builder, curves []curve) {
	fmt.Fprintf(text, "\n## Against offered load, median of the rounds\n\n%s\n%s\n", pointHead, pointRule)
	for _, c := range curves {
		for _, p := range c.points {
			writePoint(text, c.server, p)
			text.WriteString("\n")
		}
	}
	fmt.Fprintf(text, "\n## Highest rate with p99 under %v\n\n| server | calls/s |\n| --- | ---: |\n", p99Goal)
	for _, c := range curves {
		fmt.Fprintf(text, "| %s | %d |\n", c.server, c.highestRate())
	}
}

// writeSteady reports the curves of the rows, which have one point each.
func writeSteady(text *strings.Builder, rows []steadyRow, curves []curve) {
	points := map[string]point{}
	for _, c := range curves {
		points[c.server] = c.points[0]
	}
	// ratio returns four cells that compare a row with another, if that was measured too.
	ratio := func(other string, target float64, to func(other point) spread) string {
		p, wasMeasured := points[other]
		if !wasMeasured {
			return " |  |  | "
		}
		return fmt.Sprintf("%s | %v | %s", other, to(p), verdict(to(p).median, target))
	}
	fmt.Fprintf(text, "\n## At a steady rate, median of the rounds\n\n%s beside | ratio of p99 | target | verdict |\n%s --- | ---: | ---: | --- |\n", pointHead, pointRule)
	for _, r := range rows {
		p := points[r.name]
		if writePoint(text, r.name, p); !p.replicaKeepsUp() {
			r.beside = ""
		}
		fmt.Fprintf(text, " %s |\n", ratio(r.beside, r.target, func(other point) spread { return ratioOf(p.rounds, other.rounds, latencyMetrics[1]) }))
	}

	text.WriteString("\n## Bytes to the disk in a round, median of the rounds\n\n" +
		"| server | appended, MB | by rewrites, MB | beside | ratio of appended | target | verdict |\n| --- | ---: | ---: | --- | ---: | ---: | --- |\n")
	appended := func(w writes) float64 { return float64(w.diskBytes-w.rewrittenBytes) / 1e6 }
	for _, r := range rows {
		if p := points[r.name]; r.setUp.aof != "" {
			fmt.Fprintf(text, "| %s | %.1f | %.1f | %s |\n", r.name, medianOf(p.writes, appended),
				medianOf(p.writes, func(w writes) float64 { return float64(w.rewrittenBytes) / 1e6 }),
				ratio(r.bytesBeside, bytesTarget, func(other point) spread { return ratioOf(p.writes, other.writes, appended) }))
		}
	}
}

// formatPoints returns the curves as bench/plot reads them: captions behind "# ", then CSV. A rate at
// which a replica falls behind gets a caption in place of its point.
func (b bench) formatPoints(curves []curve) string {
	_, version, _ := strings.Cut(firstLine("redis-server", "--version"), "v=")
	version, _, _ = strings.Cut(version, " ")
	names := strings.NewReplacer(redisCell, "Redis + redis-cell", redisLua, "Redis + Lua", " deployed", ", deployed", " bare", ", bare")
	var text strings.Builder
	fmt.Fprintf(&text, "# Deployed: %v. Bare: none of these. Redis %s.\n", b.latency.deployment, version)
	fmt.Fprintf(&text, "# CL.THROTTLE on %g million keys, %d connections, median of %d rounds of %g s.\n",
		float64(b.keys)/1e6, b.latency.clients, b.rounds, b.seconds)
	points := "server,calls_per_second,p50_us,p99_us,p999_us\n"
	for _, c := range curves {
		for _, p := range c.points {
			if p.replicaKeepsUp() {
				points += fmt.Sprintf("%q,%d,%.0f,%.0f,%.0f\n", names.Replace(c.server), p.rate, p.median(0), p.median(1), p.median(2))
			} else {
				fmt.Fprintf(&text, "# %s: the replica falls behind at %gk calls a second.\n", names.Replace(c.server), float64(p.rate)/1000)
			}
		}
	}
	return text.String() + points
}
