package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// unchangedBar is the CPU ratio to an earlier build that counts as noise.
const unchangedBar = 1.05

// algorithmServers are the servers in the order of the report's rows.
var algorithmServers = []string{cellserver, earlierBuild, plainRedis}

func (s algorithmSample) admittedMicros() float64 { return s.admitted.cpuMicros }
func (s algorithmSample) refusedMicros() float64  { return s.refused.cpuMicros }

// formatAlgorithms returns the report as markdown.
func formatAlgorithms(b bench, r algorithmResults) string {
	var text strings.Builder
	setting := append(slices.Clone(b.setting), fact{"load", fmt.Sprintf(
		"%d clients at depth %d, keys of %d bytes, every reply checked", algorithmsLoad.clients, algorithmsLoad.depth, len(anyKey))})
	if b.algorithms.baseline != "" {
		setting = append(setting, fact{earlierBuild, binaryVersion(b.algorithms.baseline)})
	}
	writeHead(&text, setting, "The algorithms of cellserver beside Redis")
	if chosen := b.algorithms.chosen(cpuPart); len(chosen) > 0 {
		r.writeCPU(&text, chosen, b.keys, b.rounds)
	}
	if chosen := b.algorithms.chosen(memoryPart); len(chosen) > 0 {
		r.writeMemory(&text, chosen)
	}
	if chosen := b.algorithms.chosen(fullPart); len(chosen) > 0 {
		r.writeFull(&text, chosen, min(b.rounds, fullRounds))
	}
	if targets := r.targets(); len(targets) > 0 {
		writeTargets(&text, targets, b.rounds)
	}
	return text.String()
}

// each visits the rows of a part that were measured.
func (r algorithmResults) each(part string, chosen []algorithm, visit func(a algorithm, server string, samples []algorithmSample)) {
	for _, a := range chosen {
		for _, server := range algorithmServers {
			if samples := r[algorithmRow{part, a.name, server}]; len(samples) > 0 {
				visit(a, server, samples)
			}
		}
	}
}

func (r algorithmResults) writeCPU(text *strings.Builder, chosen []algorithm, keys, rounds int) {
	fmt.Fprintf(text, "\n## CPU per call, limit %d, %d keys; median [range] of %d rounds\n\n", smallLimit, keys, rounds)
	text.WriteString("Admitted and refused calls are timed apart. The ratios are cellserver's time to that of the row's server.\n\n")
	text.WriteString("| load | server | calls admitted | admitted, µs | ratio | refused, µs | ratio |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: | ---: |\n")
	r.each(cpuPart, chosen, func(a algorithm, server string, samples []algorithmSample) {
		cells := func(metric func(algorithmSample) float64) string {
			if server == cellserver {
				return fmt.Sprintf("%v |", spreadOver(samples, metric))
			}
			ours := r[algorithmRow{cpuPart, a.name, cellserver}]
			return fmt.Sprintf("%v | %v", spreadOver(samples, metric), ratioOf(ours, samples, metric))
		}
		calls, refused := smallLimit, "|"
		if !a.neverRefuses {
			calls, refused = smallLimit+1, cells(algorithmSample.refusedMicros)
		}
		fmt.Fprintf(text, "| %s | %s | %d of %d | %s | %s |\n",
			a.name, server, smallLimit*keys, calls*keys, cells(algorithmSample.admittedMicros), refused)
	})
	text.WriteString("\n")
	for _, a := range chosen {
		fmt.Fprintf(text, "- %s: `%s`\n", a.name, strings.Join(a.ours.words(smallLimit, 1), " "))
	}
}

func (r algorithmResults) writeMemory(text *strings.Builder, chosen []algorithm) {
	text.WriteString("\n## Growth of resident memory, measured once\n\n")
	text.WriteString("| load | server | keys | bytes a key |\n| --- | --- | ---: | ---: |\n")
	r.each(memoryPart, chosen, func(a algorithm, server string, samples []algorithmSample) {
		fmt.Fprintf(text, "| %s | %s | %d | %.1f |\n", a.name, server, samples[0].keys, samples[0].bytesPerKey)
	})
}

func (r algorithmResults) writeFull(text *strings.Builder, chosen []algorithm, rounds int) {
	fmt.Fprintf(text, "\n## Per call at a limit of %d, with the AOF and a replica; median of %d rounds\n\n", fullLimit, rounds)
	text.WriteString("| load | server | calls | CPU µs [range] | replica's CPU µs | bytes to the AOF | bytes to the replica |\n")
	text.WriteString("| --- | --- | --- | ---: | ---: | ---: | ---: |\n")
	r.each(fullPart, chosen, func(a algorithm, server string, samples []algorithmSample) {
		var admitted, refused []cost
		for _, s := range samples {
			admitted, refused = append(admitted, s.admitted), append(refused, s.refused)
		}
		row := func(outcome string, callsPerKey int, costs []cost) {
			fmt.Fprintf(text, "| %s | %s | %d %s | %v | %.2f | %.0f | %.0f |\n", a.name, server, callsPerKey*samples[0].keys, outcome,
				spreadOver(costs, func(c cost) float64 { return c.cpuMicros }),
				medianOf(costs, func(c cost) float64 { return c.replicaMicros }),
				medianOf(costs, func(c cost) float64 { return c.aofBytes }),
				medianOf(costs, func(c cost) float64 { return c.replicaBytes }))
		}
		row("admitted", fullAdmitted, admitted)
		row("refused", fullRefused, refused)
	})
}

// targets returns the targets of what was measured.
func (r algorithmResults) targets() (all []target) {
	for _, a := range algorithms {
		ratioTo := func(part, calls, server string, bound float64) {
			ours := r[algorithmRow{part, a.name, cellserver}]
			if theirs := r[algorithmRow{part, a.name, server}]; len(theirs) > 0 && bound > 0 {
				ratio := ratioOf(ours, theirs, algorithmSample.admittedMicros)
				all = append(all, target{a.name, "CPU per " + calls + ", ratio to " + server, ratio, atMost, bound})
			}
		}
		ratioTo(cpuPart, "admitted call", earlierBuild, unchangedBar)
		ratioTo(cpuPart, "admitted call", plainRedis, a.cpuTarget)
		ratioTo(fullPart, "admitted call on a full key", plainRedis, 1)
		if samples := r[algorithmRow{memoryPart, a.name, cellserver}]; len(samples) > 0 && a.bytesTarget > 0 {
			bytes := spreadOver(samples, func(s algorithmSample) float64 { return math.Round(s.bytesPerKey) })
			all = append(all, target{a.name, "whole bytes a key", bytes, atMost, a.bytesTarget})
		}
	}
	return all
}
