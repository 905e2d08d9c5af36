package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Names of the servers besides cellserver, as the report spells them.
const (
	plainRedis   = "redis"
	earlierBuild = "baseline"
)

const (
	// redisMemoryShare is by how much Redis gets fewer calls in the part memory: its scripts are slow.
	redisMemoryShare = 10

	// The part full has a key for each call in flight, so that no two writes to a key can be merged.
	fullKeys     = 800
	fullAdmitted = 10 // calls on each key, the last of which reaches the limit
	fullRefused  = 40
	fullRounds   = 3 // at most: each waits seconds for the AOF
)

// An algorithmSample is one measurement of one algorithm on one server.
type algorithmSample struct {
	admitted, refused cost
	keys              int
	bytesPerKey       float64
}

type algorithmRow struct{ part, algorithm, server string }

// algorithmResults holds a sample per round.
type algorithmResults map[algorithmRow][]algorithmSample

// A trial is one algorithm on a server that has been started for it.
type trial struct {
	algorithm
	form
	server *server
	sha    string // of the form's script
}

// measureAlgorithms measures the CPU time and the memory of each algorithm.
func measureAlgorithms(ctx context.Context, b bench) (string, error) {
	if err := pinProcess(b.clientCores); err != nil {
		return "", err
	}
	if b.algorithms.baseline != "" {
		var err error
		if b.algorithms.baseline, err = filepath.Abs(b.algorithms.baseline); err != nil {
			return "", err
		}
	}
	r := make(algorithmResults)
	for _, part := range []struct {
		name    string
		rounds  int
		measure func(trial, context.Context, bench) (algorithmSample, error)
	}{
		{cpuPart, b.rounds, trial.measureCPU},
		{memoryPart, 1, trial.measureMemory},
		{fullPart, min(b.rounds, fullRounds), trial.measureFull},
	} {
		for round := range part.rounds {
			for _, a := range b.algorithms.chosen(part.name) {
				fmt.Fprintf(b.progress, "%s, round %d of %d: %s\n", part.name, round+1, part.rounds, a.name)
				all := b.algorithmContenders(part.name, a)
				for i := range all {
					c := all[(round+i)%len(all)]
					sample, err := b.try(ctx, c, a, part.measure)
					if err != nil {
						return "", fmt.Errorf("%s of %s on %s: %w", part.name, a.name, c.name, err)
					}
					row := algorithmRow{part.name, a.name, c.name}
					r[row] = append(r[row], sample)
				}
			}
		}
	}
	return formatAlgorithms(b, r), nil
}

// algorithmContenders returns the servers on which a part measures an algorithm.
func (b bench) algorithmContenders(part string, a algorithm) []contender {
	p := b.plan
	p.references = nil
	if a.redis.words != nil && b.algorithms.withRedis {
		p.references = []string{redisLua}
	}
	all := contenders(p, b.binary, "")
	if len(all) > 1 {
		all[1].name = plainRedis
		all[1].argv = append(slices.Clip(all[1].argv), "--repl-diskless-sync-delay", "0")
	}
	if a.name == tatLoad && b.algorithms.baseline != "" {
		earlier := contenders(p, b.algorithms.baseline, "")[0]
		earlier.name = earlierBuild
		all = append(all, earlier)
	}
	if part == fullPart {
		for i, c := range all {
			c = c.withAOF(everySecond)
			c.replicated = true
			c.argv = append(c.argv, "--auto-aof-rewrite-percentage", "0") // so that its size tells what was written
			all[i] = c
		}
	}
	return all
}

// try measures an algorithm on a new server, and leaves neither processes nor files behind.
func (b bench) try(
	ctx context.Context, c contender, a algorithm, measure func(trial, context.Context, bench) (algorithmSample, error),
) (algorithmSample, error) {
	folder, err := os.MkdirTemp(b.folder, "")
	if err != nil {
		return algorithmSample{}, err
	}
	defer os.RemoveAll(folder)
	s, err := b.start(ctx, c, folder)
	if err != nil {
		return algorithmSample{}, err
	}
	defer s.stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	t := trial{algorithm: a, form: a.ours, server: s}
	if c.name == plainRedis {
		t.form = a.redis
	}
	if t.script != "" {
		if t.sha, err = s.call(ctx, "SCRIPT", "LOAD", t.script); err != nil {
			return algorithmSample{}, err
		}
	}
	return measure(t, ctx, b)
}

// steps returns the calls first to last on a key under a limit, counted from 1.
func (t trial) steps(limit, first, last int) (steps []step) {
	for n := first; n <= last; n++ {
		words := t.words(limit, n)
		if t.script != "" {
			words = append([]string{"EVALSHA", t.sha, "1", anyKey}, words...)
		}
		steps = append(steps, step{words, t.reply(limit, n)})
	}
	return steps
}

// measureCPU makes on each key the calls that a small limit admits, and then one that it refuses.
func (t trial) measureCPU(ctx context.Context, b bench) (sample algorithmSample, err error) {
	st, err := newStepper(ctx, t.server, b.keys)
	if err != nil {
		return sample, err
	}
	if err := errors.Join(st.run(t.creates...), t.server.waitQuiet(ctx)); err != nil {
		return sample, err
	}
	sample.keys = b.keys
	if sample.admitted, err = t.costOf(ctx, st, t.steps(smallLimit, 1, smallLimit)); err != nil || t.neverRefuses {
		return sample, err
	}
	sample.refused, err = t.costOf(ctx, st, t.steps(smallLimit, smallLimit+1, smallLimit+1))
	return sample, err
}

// measureMemory measures by how much the server's resident memory grows with its keys. States that
// grow do so on all keys in turn, which leaves the most outgrown memory behind.
func (t trial) measureMemory(ctx context.Context, b bench) (sample algorithmSample, err error) {
	steps := t.creates
	switch {
	case t.grows:
		steps = t.steps(smallLimit, 1, smallLimit)
	case len(steps) == 0:
		steps = t.steps(smallLimit, 1, 1)
	}
	calls := b.algorithms.memoryCalls
	if t.server.name == plainRedis {
		calls /= redisMemoryShare
	}
	sample.keys = max(1, calls/len(steps))
	st, err := newStepper(ctx, t.server, sample.keys)
	if err != nil {
		return sample, err
	}
	before, err := t.server.resident()
	if err != nil {
		return sample, err
	}
	if err := st.run(steps...); err != nil {
		return sample, err
	}
	// A server that sweeps millions of keys is never quiet, and no other one is running.
	if err := sleep(ctx, quietInterval); err != nil {
		return sample, err
	}
	after, err := t.server.resident()
	sample.bytesPerKey = float64(after-before) / float64(sample.keys)
	return sample, err
}

// measureFull measures the last calls that the largest limit admits, and calls that it refuses.
func (t trial) measureFull(ctx context.Context, b bench) (sample algorithmSample, err error) {
	const filled = fullLimit - fullAdmitted
	sample.keys = min(b.keys, fullKeys)
	dump, err := t.dumpAfter(ctx, t.steps(fullLimit, 1, filled))
	if err != nil {
		return sample, err
	}
	st, err := newStepper(ctx, t.server, sample.keys)
	if err != nil {
		return sample, err
	}
	// Copying the state takes a thousandth of the calls that would build it on every key.
	if _, err := t.costOf(ctx, st, []step{{[]string{"RESTORE", anyKey, "3600000", dump, "REPLACE"}, "+OK\r\n"}}); err != nil {
		return sample, err
	}
	if sample.admitted, err = t.costOf(ctx, st, t.steps(fullLimit, filled+1, fullLimit)); err != nil {
		return sample, err
	}
	sample.refused, err = t.costOf(ctx, st, t.steps(fullLimit, fullLimit+1, fullLimit+fullRefused))
	return sample, err
}

// dumpAfter takes the steps on one key, and returns its DUMP.
func (t trial) dumpAfter(ctx context.Context, steps []step) (string, error) {
	st, err := newStepper(ctx, t.server, 1)
	if err != nil {
		return "", err
	}
	if err := st.run(steps...); err != nil {
		return "", err
	}
	return t.server.call(ctx, "DUMP", anyKey)
}

// costOf takes the steps, and waits until all work caused by them is done.
func (t trial) costOf(ctx context.Context, st *stepper, steps []step) (cost, error) {
	s := t.server
	before, err := s.spent(ctx)
	if err != nil {
		return cost{}, err
	}
	if err := st.run(steps...); err != nil {
		return cost{}, err
	}
	after, err := s.spent(ctx)
	if err != nil {
		return cost{}, err
	}
	rest := s.waitQuiet
	if after.aofBytes > before.aofBytes {
		rest = s.settle
	}
	if err := rest(ctx); err != nil {
		return cost{}, err
	}
	if s.replica != nil {
		if err := s.replica.waitQuiet(ctx); err != nil {
			return cost{}, err
		}
	}
	if after, err = s.spent(ctx); err != nil {
		return cost{}, err
	}
	return after.since(before, len(steps)*len(st.keys))
}
