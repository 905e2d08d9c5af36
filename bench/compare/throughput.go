package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
)

// The forms of package loadgen that the modes use.
const (
	longLived  = "plain"
	shortLived = "short-lived"
	check      = "check"
	increx     = "increx"
)

func cpuTable(title string) *table {
	return &table{title: title, columns: []string{cpuColumn, rateColumn, busyColumn}, compared: 1}
}

func defineThroughput(p *plan, flags *flag.FlagSet) {
	p.depths, p.references = []int{1, 16, 128}, []string{p.peer(), null}
	defineCounts(flags, &p.depths, "depths", "lengths of the pipelines")
	defineNames(flags, &p.references, "references", slices.Compact([]string{p.peer(), redisLua, redisIncrex, null}))
	flags.BoolVar(&p.bare, "bare", false, "turn persistence off, in place of each server's default settings")
	flags.StringVar(&p.form, "form", longLived, "of the calls: plain, per-minute or short-lived; without references, any that bench/load has")
	defineBaseline(p, flags)
}

// startAll starts and fills cellserver, the references and the baseline, in that order.
func (b *bench) startAll(ctx context.Context, d deployment, form string) (kinds []string, servers []*server, err error) {
	kinds = append([]string{cellserver}, b.references...)
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	for _, kind := range kinds {
		s, err := b.startFilled(ctx, kind, contender{kind: kind, deployment: d}, form)
		if err != nil {
			return nil, nil, err
		}
		servers = append(servers, s)
	}
	return kinds, servers, nil
}

// throughput measures the CPU time of a call at each depth.
func (b *bench) throughput(ctx context.Context) error {
	d := deployment{saving: byDefault}
	if b.bare {
		d.saving = nothing
	}
	kinds, servers, err := b.startAll(ctx, d, b.form)
	if err != nil {
		return err
	}
	for _, depth := range b.depths {
		t := cpuTable(fmt.Sprintf("Pipelines of %d", depth))
		for _, s := range servers {
			t.add(s.name, b.closedLoop(s, depth))
		}
		t.rows[0].beside = kinds
		if err := b.compare(ctx, t, b.rounds); err != nil {
			return err
		}
	}
	return nil
}

// A setup is a server and its calls, in the modes deployed and steady.
type setup struct {
	form string
	deployment
	beside string // the setup to which its ratios are taken
}

// besidePeer stands in setup.beside for the same setup on Redis.
const besidePeer = "peer"

var deployedSetups = map[string]setup{
	"bare":       {longLived, deployment{}, ""},
	"noise":      {longLived, deployment{}, "bare"},
	"user":       {longLived, deployment{user: true}, "bare"},
	"tls":        {longLived, deployment{tls: true}, "bare"},
	"replica":    {longLived, deployment{replica: true}, "bare"},
	"aof":        {longLived, deployment{saving: everyCall}, "bare"},
	"all":        {longLived, advised, besidePeer},
	"check-bare": {check, deployment{}, ""},
	"check":      {check, deployment{saving: byDefault}, "check-bare"},
}

func defineDeployed(p *plan, flags *flag.FlagSet) {
	p.rows = []string{"noise", "user", "tls", "replica", "aof", "all"}
	defineNames(flags, &p.rows, "rows", slices.Sorted(maps.Keys(deployedSetups)))
	defineBaseline(p, flags)
}

// deployed measures what each part of a deployment adds to the CPU time of a call.
func (b *bench) deployed(ctx context.Context) error {
	t := cpuTable("Pipelines of 128, and of 16 in the rows named all")
	for _, name := range b.rows {
		var references [][2]string // kinds and setups
		if beside := deployedSetups[name].beside; beside == besidePeer {
			references = append(references, [2]string{b.peer(), name})
		} else if beside != "" {
			references = append(references, [2]string{cellserver, beside})
		}
		if b.baseline != "" {
			references = append(references, [2]string{baseline, name})
		}
		ours, err := b.deployedRow(ctx, t, cellserver, name)
		if err != nil {
			return err
		}
		for _, reference := range references {
			theirs, err := b.deployedRow(ctx, t, reference[0], reference[1])
			if err != nil {
				return err
			}
			ours.beside = append(ours.beside, theirs.name)
		}
	}
	return b.compare(ctx, t, b.rounds)
}

// deployedRow returns the table's row for a setup on a kind of server. If there is none yet, it starts that server.
func (b *bench) deployedRow(ctx context.Context, t *table, kind, setupName string) (*row, error) {
	name, setup, depth := kind+" "+setupName, deployedSetups[setupName], 128
	if setup.beside == besidePeer {
		depth = 16
	}
	if t.find(name) == nil {
		s, err := b.startFilled(ctx, name, contender{kind: kind, deployment: setup.deployment}, setup.form)
		if err != nil {
			return nil, err
		}
		t.add(name, b.closedLoop(s, depth))
	}
	return t.find(name), nil
}
