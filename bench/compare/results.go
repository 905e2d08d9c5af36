package main

import (
	"fmt"
	"slices"
	"strings"
)

// sample is one measurement of one load on one server.
type sample struct {
	requestsPerSecond   float64
	p50Micros           float64
	p99Micros           float64
	cpuMicrosPerRequest float64
	coreBusy            float64 // cores the server kept busy while the load ran
	rewrites            int64   // of its AOF
}

// results holds a sample per load, server and round.
type results struct {
	loads   []load
	servers []string // cellserver first
	rounds  int
	samples map[load]map[string][]sample
}

func newResults(loads []load, servers []string, rounds int) results {
	r := results{loads: loads, servers: servers, rounds: rounds, samples: make(map[load]map[string][]sample)}
	for _, l := range loads {
		r.samples[l] = make(map[string][]sample)
	}
	return r
}

func (r results) add(l load, server string, s sample) {
	r.samples[l][server] = append(r.samples[l][server], s)
}

// median of a metric over the rounds.
func (r results) median(l load, server string, metric func(sample) float64) float64 {
	return medianOf(r.samples[l][server], metric)
}

// ratio of a server to a reference: taken within each round, then spread over the rounds.
func (r results) ratio(l load, server, reference string, metric func(sample) float64) spread {
	return ratioOf(r.samples[l][server], r.samples[l][reference], metric)
}

// medianOf a metric over samples of any kind, one per round.
func medianOf[S any](samples []S, metric func(S) float64) float64 {
	return spreadOver(samples, metric).median
}

// spreadOver is the spread of a metric over samples of any kind, one per round.
func spreadOver[S any](samples []S, metric func(S) float64) spread {
	var values []float64
	for _, s := range samples {
		values = append(values, metric(s))
	}
	return spreadOf(values)
}

// ratioOf two servers' samples, one per round.
func ratioOf[S any](samples, references []S, metric func(S) float64) spread {
	var ratios []float64
	for round := range samples {
		ratios = append(ratios, metric(samples[round])/metric(references[round]))
	}
	return spreadOf(ratios)
}

// spread is the median and the range of a figure over the rounds.
type spread struct {
	median, min, max float64
}

// spreadOf panics if there are no values. For an even number of them, the median is the mean of the two in the middle.
func spreadOf(values []float64) spread {
	sorted := slices.Sorted(slices.Values(values))
	upper, lower := len(sorted)/2, (len(sorted)-1)/2
	return spread{
		median: (sorted[lower] + sorted[upper]) / 2,
		min:    sorted[0],
		max:    sorted[len(sorted)-1],
	}
}

func (s spread) String() string {
	return fmt.Sprintf("%s [%s..%s]", formatRatio(s.median), formatRatio(s.min), formatRatio(s.max))
}

// formatRatio uses three decimals below one, where most bars on ratios are.
func formatRatio(ratio float64) string {
	if ratio < 1 {
		return fmt.Sprintf("%.3f", ratio)
	}
	return fmt.Sprintf("%.2f", ratio)
}

// latencyResults holds the latencies of each round, by server and by what happened meanwhile.
type latencyResults struct {
	servers []string // ours first
	samples map[string]map[string][]latencies
}

func (r latencyResults) writeBesideReferences(text *strings.Builder, meanwhile []string, rounds int) {
	fmt.Fprintf(text, "\n## %s as a ratio of each reference doing the same, median [range] of %d rounds\n\n", r.servers[0], rounds)
	text.WriteString("| reference | meanwhile | p50 | p99 | p99.9 | longest |\n")
	text.WriteString("| --- | --- | ---: | ---: | ---: | ---: |\n")
	for _, reference := range r.servers[1:] {
		for _, what := range meanwhile {
			fmt.Fprintf(text, "| %s | %s |", reference, what)
			writeLatencyRatios(text, r.samples[r.servers[0]][what], r.samples[reference][what])
			text.WriteString("\n")
		}
	}
}

func writeLatencyRatios(text *strings.Builder, samples, references []latencies) {
	for _, metric := range latencyMetrics {
		fmt.Fprintf(text, " %v |", ratioOf(samples, references, metric))
	}
}
