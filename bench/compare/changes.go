package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// A changeRow is CL.CHECK on a policy with a bucket and a month, whose plans all have another rate.
type changeRow struct {
	name   string
	plans  int    // 1 or 50
	period string // of the bucket's rate
	calls  int    // for each caller after an edit of all rates; 0: one call, and no edit
}

var changeRows = []changeRow{
	{"live buckets, 1 plan", 1, "1d", 0},
	{"live buckets, 50 plans", 50, "1d", 0},
	{"expired buckets, 1 plan", 1, "1s", 0},
	{"expired buckets, 50 plans", 50, "1s", 0},
	{"the first call after an edit", 50, "1d", 1},
	{"the first five calls after an edit", 50, "1d", 5},
}

// file returns the policy file after so many edits.
func (r changeRow) file(edits int) string {
	text := fmt.Sprintf("api rate %d/%s burst 10000\napi month 1M/month\n", 1000+edits, r.period)
	for plan := range r.plans {
		text += fmt.Sprintf("api:plan%02d rate %d/%s burst 10000\n", plan, 2000+100*plan+edits, r.period)
	}
	return text
}

// assigning returns the steps that spread half of the callers over the plans.
func (r changeRow) assigning(callers []uint32) (steps []loadgen.Step) {
	half := callers[:(len(callers)+1)/2]
	if r.plans == 1 {
		return onKeys(half, step("CL.ASSIGN KEY PLAN plan00", okReply))
	}
	for i, some := range slices.Collect(slices.Chunk(half, len(half)/(r.plans/10)+1)) {
		steps = append(steps, onKeys(some, step(fmt.Sprint("CL.ASSIGN KEY PLAN plan", i, loadgen.LastDigit), okReply))...)
	}
	return steps
}

// changes measures what it costs CL.CHECK that usage survives a change of its rule.
func (b *bench) changes(ctx context.Context) error {
	kinds := []string{cellserver}
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	for _, r := range changeRows {
		t := &table{title: "CL.CHECK, " + r.name, columns: []string{cpuColumn}, compared: 1}
		var servers []*server
		for _, kind := range kinds {
			s, err := b.start(ctx, kind, contender{kind: kind, policies: r.file(0), options: []string{"--loglevel", "warning"}})
			if err != nil {
				return err
			}
			callers := firstKeys(b.keys)
			if err := b.prepare(ctx, s, slices.Concat(r.assigning(callers), onKeys(callers, checkAPI))); err != nil {
				return err
			}
			servers = append(servers, s)
			t.add(kind, b.changeTurn(s, r, callers), baseline)
		}
		if err := b.compare(ctx, t, b.rounds); err != nil {
			return err
		}
		for _, s := range servers {
			s.remove()
		}
	}
	return nil
}

var checkAPI = step("CL.CHECK KEY api 1", allowedReply)

func (b *bench) changeTurn(s *server, r changeRow, callers []uint32) func(context.Context) (figures, error) {
	edits := 0
	return func(ctx context.Context) (figures, error) {
		if r.calls > 0 {
			edits++
			if err := os.WriteFile(filepath.Join(s.folder, policyFile), []byte(r.file(edits)), 0o600); err != nil {
				return nil, err
			}
			if _, err := s.call(ctx, "CL.POLICY", "LOAD"); err != nil {
				return nil, err
			}
		}
		steps := onKeys(callers, slices.Repeat([]loadgen.Step{checkAPI}, max(1, r.calls))...)
		return b.costOfSteps(ctx, s, len(steps)*len(callers), steps)
	}
}
