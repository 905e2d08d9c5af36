package main

import (
	"context"
	"fmt"
	"strings"
)

// The larger server has sizeFactor times the keys. The bars are on its ratios to the smaller one.
const (
	sizeFactor  = 10
	sizeCPUBar  = 1.4
	sizeLoadBar = 11
	// loadRounds is the most rounds in which the servers are restarted: each takes many seconds.
	loadRounds = 5
)

// measureSize measures calls and the time to load a snapshot, with -keys keys and ten times as many.
func measureSize(ctx context.Context, b bench) (string, error) {
	small := contenders(b.plan, b.binary, b.cellModule)[0]
	large := small
	large.work.Keys *= sizeFactor
	small.name, large.name = fmt.Sprint(small.work.Keys, " keys"), fmt.Sprint(large.work.Keys, " keys")
	servers, err := b.startAll(ctx, []contender{small, large}, b.folder, b.progress)
	defer stopAll(servers)
	if err != nil {
		return "", err
	}
	r, err := b.measureRounds(ctx, servers, b.progress)
	if err != nil {
		return "", err
	}
	seconds, err := b.measureRestarts(ctx, servers)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	writeHead(&text, b.setting, "Ten times the keys")
	writeBesideFirst(&text, r, func(load, int) float64 { return sizeCPUBar })
	fmt.Fprintf(&text, "\n## Start with a snapshot, median [range] of %d rounds\n\n", len(seconds[0]))
	fmt.Fprintf(&text, "| %s, s | %s, s | ratio | bar | verdict |\n| ---: | ---: | ---: | ---: | --- |\n", small.name, large.name)
	fmt.Fprintf(&text, "| %.2f | %.2f |", spreadOf(seconds[0]).median, spreadOf(seconds[1]).median)
	writeJudged(&text, ratioOf(seconds[1], seconds[0], func(s float64) float64 { return s }), sizeLoadBar)
	return text.String(), nil
}

// measureRestarts returns, by server and round, the seconds that a start with a snapshot takes. Only
// one server runs at a time.
func (b bench) measureRestarts(ctx context.Context, servers []*server) ([][]float64, error) {
	for _, s := range servers {
		if _, err := s.call(ctx, "SAVE"); err != nil {
			return nil, err
		}
		s.stop()
	}
	seconds := make([][]float64, len(servers))
	for round := range min(b.rounds, loadRounds) {
		for i, s := range servers {
			fmt.Fprintf(b.progress, "restart %d: %s\n", round+1, s.name)
			b.keys = s.work.Keys
			took, err := b.restart(ctx, s)
			if err != nil {
				return nil, fmt.Errorf("%s: %w\n%s", s.name, err, s.logTail())
			}
			s.stop()
			seconds[i] = append(seconds[i], took)
		}
	}
	return seconds, nil
}
