package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// Bars on the CPU time of a call at formsDepth, as a ratio to the plain call.
const (
	formsDepth     = 128
	formBar        = 1.1
	threeLimitsBar = 2.5
)

// control is a second cellserver with the plain call. Its ratio to the first is the noise of the run.
const control = "plain again"

// measureForms measures each usual form of a call, on a cellserver of its own.
func measureForms(ctx context.Context, b bench) (string, error) {
	all := formContenders(b)
	r, err := compare(ctx, b.plan, all, b.folder, b.progress)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	writeHead(&text, b.setting, "Forms of a call")
	writeBesideFirst(&text, r, func(l load, i int) float64 {
		switch {
		case l.depth != formsDepth || all[i].name == control:
			return 0
		case all[i].work.Form.Limits > 0:
			return threeLimitsBar
		}
		return formBar
	})
	return text.String(), nil
}

func formContenders(b bench) (all []contender) {
	c := contenders(b.plan, b.binary, b.cellModule)[0]
	for _, form := range loadgen.Forms() {
		if form.LongLived {
			c.name, c.work.Form = form.Name, form
			all = append(all, c)
		}
	}
	c.name, c.work.Form = control, all[0].work.Form
	return append(all, c)
}

// writeBesideFirst writes the CPU time of each server, and its ratio to the first. barOf returns the
// bar on that ratio for the i-th server, or 0.
func writeBesideFirst(text *strings.Builder, r results, barOf func(l load, i int) float64) {
	fmt.Fprintf(text, "\n## CPU time of a call, median [range] of %d rounds\n\n", r.rounds)
	fmt.Fprintf(text, "| depth | server | CPU µs/request | core busy | ratio to %s | bar | verdict |\n", r.servers[0])
	text.WriteString("| ---: | --- | ---: | ---: | ---: | ---: | --- |\n")
	for _, l := range r.loads {
		for i, server := range r.servers {
			fmt.Fprintf(text, "| %d | %s | %.3f | %.0f%% |", l.depth, server,
				r.median(l, server, cpuMicrosPerRequest), 100*r.median(l, server, coreBusy))
			if i == 0 {
				text.WriteString(" | | |\n")
				continue
			}
			writeJudged(text, r.ratio(l, server, r.servers[0], cpuMicrosPerRequest), barOf(l, i))
		}
	}
}

// writeJudged ends a row with a ratio, the most that it may be, and the verdict. A bar of 0 is none.
func writeJudged(text *strings.Builder, ratio spread, bar float64) {
	switch {
	case bar == 0:
		fmt.Fprintf(text, " %v | | |\n", ratio)
	case ratio.median <= bar:
		fmt.Fprintf(text, " %v | %s | pass |\n", ratio, formatRatio(bar))
	default:
		fmt.Fprintf(text, " %v | %s | FAIL |\n", ratio, formatRatio(bar))
	}
}
