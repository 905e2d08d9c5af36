package main

import (
	"fmt"
	"slices"
	"strings"
)

// The metrics of a gateSample, for the report's columns. CPU times are per call.
func (s gateSample) perSecond() float64      { return float64(s.Calls) / s.Took.Seconds() }
func (s gateSample) p50Millis() float64      { return millis(s.P50) }
func (s gateSample) p99Millis() float64      { return millis(s.P99) }
func (s gateSample) p999Millis() float64     { return millis(s.P999) }
func (s gateSample) serviceMicros() float64  { return micros(s.serviceCPU) / float64(s.Calls) }
func (s gateSample) storeMicros() float64    { return micros(s.storeCPU) / float64(s.Calls) }
func (s gateSample) clientMicros() float64   { return micros(s.clientCPU) / float64(s.Calls) }
func (s gateSample) cpuMicros() float64      { return s.serviceMicros() + s.storeMicros() }
func (s gateSample) offStore() float64       { return 100 * s.notByStore }
func (s gateSample) peakMegabytes() float64  { return float64(s.peakBytes) / 1e6 }
func (s gateSample) limitedCalls() float64   { return float64(s.Limited) }
func (s gateSample) limitedAllowed() float64 { return float64(s.LimitedAllowed) }

// formatGate returns the report as markdown.
func formatGate(b bench, r gateResults) string {
	var text strings.Builder
	reference, timeout := "left out: CELLSERVER_RATELIMIT is not set", "its default"
	if b.gate.reference != "" {
		reference = binaryVersion(b.gate.reference)
	}
	if b.gate.storeTimeout > 0 {
		timeout = b.gate.storeTimeout.String()
	}
	writeHead(&text, append(slices.Clone(b.setting),
		fact{ourGate, binaryVersion(b.gate.binary) + ", store timeout " + timeout},
		fact{theirGate, reference},
		fact{"calls", fmt.Sprintf("%d callers on %d connections, %d users", manyCallers, gateConnections, b.keys)},
	), "cellgate on cellserver beside envoyproxy/ratelimit on Redis")
	if len(r.compared) > 0 {
		r.writeFigures(&text, b.plan)
	}
	if len(r.stopped) > 0 {
		r.writeStopped(&text, b.plan)
	}
	writeTargets(&text, r.targets(b.gate), b.rounds)
	return text.String()
}

func (r gateResults) writeFigures(text *strings.Builder, p plan) {
	fmt.Fprintf(text, "\n## Figures, median [range] of %d rounds; CPU per call\n\n", p.rounds)
	text.WriteString("| load | service | calls/s | p50 ms | p99 ms | service CPU µs | store CPU µs | CPU µs | not decided by the store, % | callers' CPU µs |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n")
	for _, l := range gateLoads {
		for _, setup := range p.gate.setups(l) {
			if s := r.compared[gateRow{l.name, setup}]; len(s) > 0 {
				fmt.Fprintf(text, "| %s | %v | %.0f | %.2f | %v | %.1f | %.1f | %v | %v | %.1f |\n", l.name, setup,
					medianOf(s, gateSample.perSecond), medianOf(s, gateSample.p50Millis), spreadOver(s, gateSample.p99Millis),
					medianOf(s, gateSample.serviceMicros), medianOf(s, gateSample.storeMicros),
					spreadOver(s, gateSample.cpuMicros), spreadOver(s, gateSample.offStore), medianOf(s, gateSample.clientMicros))
			}
		}
	}
}

func (r gateResults) writeStopped(text *strings.Builder, p plan) {
	fmt.Fprintf(text, "\n## With the store stopped: outage, median of %d rounds; flood of %d keys, once\n\n", p.rounds, p.gate.distinct)
	fmt.Fprintf(text, "| load | calls/s | p50 ms | p99 ms | p99.9 ms | calls on a limit of %d | allowed | peak RSS, MB | not decided by the store, %% |\n", limitedCount)
	text.WriteString("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n")
	for _, load := range []string{outageLoad, floodLoad} {
		if s := r.stopped[load]; len(s) > 0 {
			fmt.Fprintf(text, "| %s | %.0f | %.2f | %.2f | %.2f | %.0f | %.0f | %.1f | %.2f |\n", load,
				medianOf(s, gateSample.perSecond), medianOf(s, gateSample.p50Millis), medianOf(s, gateSample.p99Millis),
				medianOf(s, gateSample.p999Millis), medianOf(s, gateSample.limitedCalls), medianOf(s, gateSample.limitedAllowed),
				medianOf(s, gateSample.peakMegabytes), medianOf(s, gateSample.offStore))
		}
	}
}

// targets returns the targets of the loads that were measured.
func (r gateResults) targets(p gatePlan) (all []target) {
	add := func(load, figure string, measured spread, relation relation, bound float64) {
		all = append(all, target{load, figure, measured, relation, bound})
	}
	for _, l := range gateLoads {
		setups := p.setups(l)
		ours := r.compared[gateRow{l.name, setups[0]}]
		if len(ours) == 0 {
			continue
		}
		if len(setups) > 1 {
			baseline := r.compared[gateRow{l.name, setups[1]}]
			cpu := ratioOf(ours, baseline, gateSample.cpuMicros)
			if l.route != "" {
				add(l.name, fmt.Sprintf("CPU per call, ratio of %d rules to %d", manyRules, fewRules), cpu, atMost, 1.2)
			} else {
				add(l.name, "CPU per call, ratio to ratelimit", cpu, atMost, 0.4)
				add(l.name, "p99, ratio to ratelimit", ratioOf(ours, baseline, gateSample.p99Millis), atMost, 0.5)
			}
		}
		// A call that times out skips the store or stops waiting for it, which flatters the ratios.
		add(l.name, "not decided by the store, %", spreadOver(ours, gateSample.offStore), under, 1)
	}
	for _, load := range []string{outageLoad, floodLoad} {
		if s := r.stopped[load]; len(s) > 0 {
			add(load, "p99.9, ms", spreadOver(s, gateSample.p999Millis), atMost, 20)
			add(load, "calls allowed on the limit", spreadOver(s, gateSample.limitedAllowed), atMost, limitedCount)
			add(load, "peak RSS, MB", spreadOver(s, gateSample.peakMegabytes), under, 150)
		}
	}
	return all
}
