package main

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// The metrics of a librarySample, for the report's columns. CPU times are per decision.
func (s librarySample) perSecond() float64    { return float64(s.Decisions) / s.Took.Seconds() }
func (s librarySample) p50Micros() float64    { return micros(s.P50) }
func (s librarySample) p99Micros() float64    { return micros(s.P99) }
func (s librarySample) clientMicros() float64 { return micros(s.clientCPU) / float64(s.Decisions) }
func (s librarySample) serverMicros() float64 { return micros(s.serverCPU) / float64(s.Decisions) }
func (s librarySample) cpuMicros() float64    { return s.clientMicros() + s.serverMicros() }

// perStoreCall counts one store call if there was none, so that the figure is finite.
func (s librarySample) perStoreCall() float64 {
	return float64(s.Decisions) / float64(max(1, s.storeCalls))
}

// formatLibrary returns the report as markdown.
func formatLibrary(b bench, r libraryResults) string {
	var text strings.Builder
	setting := append(slices.Clone(b.setting), fact{redisRate, fmt.Sprintf("%s, with go-redis %s",
		moduleVersion("github.com/go-redis/redis_rate/v10"), moduleVersion("github.com/redis/go-redis/v9"))})
	writeHead(&text, setting, "Package limiter on cellserver beside redis_rate on Redis")
	if loads := b.library.compared(); len(loads) > 0 {
		r.writeFigures(&text, loads, b.rounds)
		r.writeDecisions(&text, loads, b.keys, b.rounds)
		r.writeRatios(&text, loads, b.rounds)
	}
	if len(r.outages) > 0 {
		r.writeOutage(&text, b.plan)
	}
	if len(r.memory) > 0 {
		r.writeMemory(&text, b.library.distinct)
	}
	writeTargets(&text, r.targets(), b.rounds)
	return text.String()
}

// moduleVersion returns the version of a module that is linked into the tool.
func moduleVersion(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == path {
				return module.Version
			}
		}
	}
	return "unknown"
}

func (r libraryResults) writeFigures(text *strings.Builder, loads []libraryLoad, rounds int) {
	fmt.Fprintf(text, "\n## Figures, median of %d rounds; CPU per decision\n\n", rounds)
	text.WriteString("| load | library | decisions/s | p50 µs | p99 µs | client CPU µs | server CPU µs | CPU µs |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |\n")
	for _, l := range loads {
		for _, library := range []string{ourLibrary, redisRate} {
			s := r.compared[libraryRow{l.name, library}]
			fmt.Fprintf(text, "| %s | %s | %.0f | %.2f | %.2f | %.3f | %.3f | %.3f |\n", l.name, library,
				medianOf(s, librarySample.perSecond), medianOf(s, librarySample.p50Micros),
				medianOf(s, librarySample.p99Micros), medianOf(s, librarySample.clientMicros),
				medianOf(s, librarySample.serverMicros), medianOf(s, librarySample.cpuMicros))
		}
	}
}

func (r libraryResults) writeDecisions(text *strings.Builder, loads []libraryLoad, keys, rounds int) {
	fmt.Fprintf(text, "\n## What decided, median of %d rounds\n\n", rounds)
	text.WriteString("| load | library | allowed/s | store | lease | deny cache | decisions per store call |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: |\n")
	for _, l := range loads {
		for _, library := range []string{ourLibrary, redisRate} {
			samples := r.compared[libraryRow{l.name, library}]
			fmt.Fprintf(text, "| %s | %s | %.0f |", l.name, library,
				medianOf(samples, func(s librarySample) float64 { return float64(s.Allowed) / s.Took.Seconds() }))
			for _, source := range []limiter.Source{limiter.SourceStore, limiter.SourceLease, limiter.SourceCache} {
				fmt.Fprintf(text, " %.2f%% |", medianOf(samples, func(s librarySample) float64 {
					return 100 * float64(s.BySource[source]) / float64(s.Decisions)
				}))
			}
			fmt.Fprintf(text, " %.1f |\n", medianOf(samples, librarySample.perStoreCall))
		}
	}
	text.WriteString("\n")
	for _, l := range loads {
		n := keys
		if l.hot {
			n = 1
		}
		fmt.Fprintf(text, "- %s: callers %d, keys %d, limit %d per %v, burst %d, lease %t\n",
			l.name, l.callers, n, l.limit.Count, l.limit.Period, l.limit.Burst, l.limit.Lease)
	}
}

func (r libraryResults) writeRatios(text *strings.Builder, loads []libraryLoad, rounds int) {
	fmt.Fprintf(text, "\n## limiter as a ratio of redis_rate, median [range] of %d rounds\n\n", rounds)
	text.WriteString("| load | decisions/s | p50 | p99 | CPU/decision |\n")
	text.WriteString("| --- | ---: | ---: | ---: | ---: |\n")
	for _, l := range loads {
		ours, theirs := r.compared[libraryRow{l.name, ourLibrary}], r.compared[libraryRow{l.name, redisRate}]
		fmt.Fprintf(text, "| %s | %v | %v | %v | %v |\n", l.name,
			ratioOf(ours, theirs, librarySample.perSecond), ratioOf(ours, theirs, librarySample.p50Micros),
			ratioOf(ours, theirs, librarySample.p99Micros), ratioOf(ours, theirs, librarySample.cpuMicros))
	}
}

func (r libraryResults) writeOutage(text *strings.Builder, p plan) {
	fmt.Fprintf(text, "\n## outage: %d calls a second, breaker open for %v; median [range] of %d rounds\n\n",
		p.rate, stopLength(time.Duration(p.seconds*float64(time.Second))), p.rounds)
	text.WriteString("| figure | measured |\n| --- | ---: |\n")
	row := func(figure string, metric func(outageSample) float64) {
		fmt.Fprintf(text, "| %s | %v |\n", figure, spreadOver(r.outages, metric))
	}
	row("degraded before SIGSTOP, %", func(s outageSample) float64 { return 100 * s.DegradedBeforeStop })
	row("breaker opens after SIGSTOP, ms", func(s outageSample) float64 { return millis(s.Opened) })
	row("p50 until it opens, ms", func(s outageSample) float64 { return millis(s.WaitedP50) })
	row("p99 until it opens, ms", func(s outageSample) float64 { return millis(s.WaitedP99) })
	row("p50 while it is open, µs", func(s outageSample) float64 { return micros(s.OpenP50) })
	row("p99 while it is open, µs", func(s outageSample) float64 { return micros(s.OpenP99) })
	row("heap early, MiB", func(s outageSample) float64 { return mebibytes(s.Early.HeapBytes) })
	row("heap late, MiB", func(s outageSample) float64 { return mebibytes(s.Late.HeapBytes) })
	row("goroutines early", func(s outageSample) float64 { return float64(s.Early.Goroutines) })
	row("goroutines late", func(s outageSample) float64 { return float64(s.Late.Goroutines) })
	row("back on the store after SIGCONT, ms", func(s outageSample) float64 { return millis(s.Back) })
}

func (r libraryResults) writeMemory(text *strings.Builder, distinct int) {
	fmt.Fprintf(text, "\n## memory: %d distinct keys while degraded, measured once\n\n", distinct)
	text.WriteString("| RSS before, MiB | peak RSS, MiB | µs per decision |\n| ---: | ---: | ---: |\n")
	for _, s := range r.memory {
		fmt.Fprintf(text, "| %.1f | %.1f | %.2f |\n", mebibytes(s.Before), mebibytes(s.Peak), micros(s.Took)/float64(distinct))
	}
}

func writeTargets(text *strings.Builder, targets []target, rounds int) {
	fmt.Fprintf(text, "\n## Targets, median [range] of %d rounds\n\n", rounds)
	text.WriteString("| load | figure | measured | target | verdict |\n| --- | --- | ---: | --- | --- |\n")
	met := 0
	for _, t := range targets {
		verdict := "MISSED"
		if t.met() {
			met++
			verdict = "met"
		}
		fmt.Fprintf(text, "| %s | %s | %v | %s %g | %s |\n", t.load, t.figure, t.measured, t.relation, t.bound, verdict)
	}
	fmt.Fprintf(text, "\nTargets: %d of %d met.\n", met, len(targets))
}
