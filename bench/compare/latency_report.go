package main

import (
	"fmt"
	"strings"
)

const (
	pointHead = "| server | calls/s | p50 µs | p99 µs | p99.9 µs | longest µs | range of p99 | rewrites | replica behind, MB |"
	pointRule = "| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
)

func writePoint(text *strings.Builder, server string, p point) {
	p99 := spreadOver(p.rounds, latencyMetrics[1])
	fmt.Fprintf(text, "| %s | %d | %.0f | %.0f | %.0f | %.0f | %.0f..%.0f | %d | %.1f |", server, p.rate,
		p.median(0), p.median(1), p.median(2), p.median(3), p99.min, p99.max, p.rewrites, float64(p.behindBytes)/1e6)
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

// writeSteady reports curves of one point each.
func writeSteady(text *strings.Builder, curves []curve, floor curve) {
	fmt.Fprintf(text, "\n## At a steady rate, median of the rounds\n\n%s p99 to the floor | target | verdict |\n%s ---: | ---: | --- |\n", pointHead, pointRule)
	for _, c := range curves {
		ratio, target := ratioOf(c.points[0].rounds, floor.points[0].rounds, latencyMetrics[1]), 0.0
		if c.server == rewritten {
			target = floorTarget
		}
		writePoint(text, c.server, c.points[0])
		fmt.Fprintf(text, " %v | %s |\n", ratio, verdict(ratio.median, target))
	}
}

// formatPoints returns the curves as bench/plot reads them: captions behind "# ", then CSV.
func (b bench) formatPoints(curves []curve) string {
	_, version, _ := strings.Cut(firstLine("redis-server", "--version"), "v=")
	version, _, _ = strings.Cut(version, " ")
	names := strings.NewReplacer(redisCell, "Redis + redis-cell", redisLua, "Redis + Lua", " deployed", ", deployed", " bare", ", bare")
	var text strings.Builder
	fmt.Fprintf(&text, "# Deployed: %v. Bare: none of these. Redis %s.\n", b.latency.deployment, version)
	fmt.Fprintf(&text, "# CL.THROTTLE on %g million keys, %d connections, median of %d rounds of %g s.\n",
		float64(b.keys)/1e6, b.latency.clients, b.rounds, b.seconds)
	text.WriteString("server,calls_per_second,p50_us,p99_us,p999_us\n")
	for _, c := range curves {
		for _, p := range c.points {
			fmt.Fprintf(&text, "%q,%d,%.0f,%.0f,%.0f\n", names.Replace(c.server), p.rate, p.median(0), p.median(1), p.median(2))
		}
	}
	return text.String()
}
