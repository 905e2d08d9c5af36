package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A shardLoad is a kind of call in mode shards.
type shardLoad struct {
	name, form string
	deployment
	maxDepth int
}

const hotKey = "hot"

var shardLoads = []shardLoad{
	{"throttle", longLived, deployment{}, 128},
	{"check", check, deployment{}, 16},
	{"durable", check, deployment{saving: byDefault, noRewrites: true}, 16},
	{hotKey, shortLived, deployment{}, 128},
}

// The rows that -references chooses from, beside the peers.
const (
	oneShard  = "one"
	tooMany   = "too-many"
	separate  = "separate"
	theShards = "shards"
)

// Columns of counts, which depend on the load and hardly on the machine.
const (
	ioColumn     = "reads and writes a call"
	sleepsColumn = "sleeps in 1,000 calls"
	waitsColumn  = "waits for a shard in 1,000 calls"
)

func defineShards(p *plan, flags *flag.FlagSet) {
	p.depths, p.references = []int{1, 16, 128}, []string{oneShard, tooMany, redisCell, valkey}
	for n := 2; n < runtime.NumCPU(); n *= 2 {
		p.counts = append(p.counts, n)
	}
	p.counts = append(p.counts, max(runtime.NumCPU(), 2))
	for _, load := range shardLoads {
		p.rows = append(p.rows, load.name)
	}
	p.serverCores = fieldOf(readFile("/proc/self/status"), "Cpus_allowed_list")
	p.clientCores = p.serverCores
	defineCounts(flags, &p.counts, "counts", "numbers of shards")
	defineCounts(flags, &p.depths, "depths", "calls in a pipeline")
	defineNames(flags, &p.rows, "loads", p.rows)
	defineNames(flags, &p.references, "references", p.references)
	defineBaseline(p, flags)
}

// A group is the servers of one row, and a light load for each of its generators.
type group struct {
	name    string
	servers []*server
	loads   []loadgen.Light
}

// severalShards compares a server of n shards with n separate servers, which share nothing.
func (b *bench) severalShards(ctx context.Context) error {
	for _, n := range b.counts {
		for _, load := range shardLoads {
			if slices.Contains(b.rows, load.name) {
				if err := b.compareShards(ctx, n, load); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (b *bench) compareShards(ctx context.Context, n int, load shardLoad) (err error) {
	var groups []*group
	add := func(wanted bool, name, kind string, servers, threads int) {
		if wanted && err == nil {
			g := &group{name: name}
			groups, err = append(groups, g), b.startGroup(ctx, g, load, kind, servers, threads, n)
		}
	}
	defer func() {
		for _, g := range groups {
			for _, s := range g.servers {
				s.remove()
			}
		}
	}()
	has, isPlain := func(name string) bool { return slices.Contains(b.references, name) }, load == shardLoads[0]
	_, noValkey := exec.LookPath("valkey-server")
	add(load.name != hotKey, separate, cellserver, n, 1)
	add(true, theShards, cellserver, 1, n)
	add(has(oneShard), oneShard, cellserver, 1, 1)
	add(has(tooMany) && isPlain && n == runtime.NumCPU(), fmt.Sprint(4*n, " shards"), cellserver, 1, 4*n)
	add(b.baseline != "" && load.saving == nothing, baseline, baseline, 1, n)
	add(has(redisCell) && isPlain && b.cellModule != "", redisCell, redisCell, 1, n)
	add(has(valkey) && isPlain && noValkey == nil, "valkey, INCR", valkey, 1, n)
	for _, depth := range b.depths {
		if err != nil || depth > load.maxDepth {
			break
		}
		t := &table{title: fmt.Sprintf("%s on %d shards, in pipelines of %d", load.name, n, depth), compared: 2,
			columns: []string{cpuColumn, rateColumn, busyColumn, ioColumn, sleepsColumn, waitsColumn}}
		for _, g := range groups {
			t.add(g.name, func(ctx context.Context) (figures, error) { return g.turn(ctx, depth, b.length) }, separate)
		}
		t.find(theShards).beside = []string{separate, oneShard}
		err = b.compare(ctx, t, b.rounds)
	}
	return err
}

// startGroup leaves the servers filled and paused. Separate servers each have a part of the keys.
func (b *bench) startGroup(ctx context.Context, g *group, load shardLoad, kind string, servers, threads, generators int) error {
	fmt.Fprintf(b.progress, "starting and filling %s\n", g.name)
	form, err := loadgen.FormNamed(load.form)
	if err != nil {
		return err
	}
	c := contender{kind: kind, deployment: load.deployment, policies: form.Policy, options: []string{"--shards", strconv.Itoa(threads)}}
	if kind == redisCell || kind == valkey {
		c.options[0] = "--io-threads"
	}
	if kind == valkey { // a fixed window, without even its expiry
		form.Words = []string{"INCR", anyKey}
	}
	keys := max(b.keys/servers, 1)
	if load.name == hotKey {
		keys = 1
	}
	for i := range servers {
		s, err := b.start(ctx, g.name, c)
		if err != nil {
			return err
		}
		light := loadgen.Light{Address: testenv.Address(s.port), Words: form.Words, FirstKey: i * keys, Keys: keys, Connections: b.clients}
		g.servers, g.loads = append(g.servers, s), append(g.loads, slices.Repeat([]loadgen.Light{light}, generators/servers)...)
		err = light.Fill(ctx)
		if err == nil && kind != valkey { // whose I/O threads can go on spinning
			err = s.settle(ctx)
		}
		if err != nil {
			return s.failed(err)
		}
		s.setPaused(true)
	}
	return nil
}

// turn measures the middle of a load. Its first fifth lets the servers catch up on their pause.
func (g *group) turn(ctx context.Context, depth int, length time.Duration) (figures, error) {
	for _, s := range g.servers {
		s.setPaused(false)
		defer s.setPaused(true)
	}
	_, warmUpErr := g.run(ctx, depth, length/5)
	before, beforeErr := g.count(ctx)
	began := time.Now()
	calls, err := g.run(ctx, depth, length)
	elapsed := time.Since(began)
	after, afterErr := g.count(ctx)
	f := cpuFigures(calls, time.Duration(after[cpuColumn]-before[cpuColumn]), elapsed)
	for column, per := range map[string]float64{ioColumn: 1, sleepsColumn: 1000, waitsColumn: 1000} {
		f[column] = per * (after[column] - before[column]) / float64(calls)
	}
	return f, errors.Join(warmUpErr, beforeErr, err, afterErr)
}

func (g *group) run(ctx context.Context, depth int, length time.Duration) (int64, error) {
	var calls atomic.Int64
	var generators sync.WaitGroup
	errs, end := make([]error, len(g.loads)), time.Now().Add(length)
	for i, light := range g.loads {
		generators.Go(func() {
			var n int64
			light.Depth = depth
			n, errs[i] = light.Run(ctx, end)
			calls.Add(n)
		})
	}
	generators.Wait()
	return calls.Load(), errors.Join(errs...)
}

// count returns the sums of the servers' counters. One that a server lacks is 0.
func (g *group) count(ctx context.Context) (figures, error) {
	sums := figures{}
	add := func(column, text, field string) {
		n, _ := numberOf(text, field)
		sums[column] += n
	}
	for _, s := range g.servers {
		cpu, cpuErr := cpuTime(s.process)
		stats, err := s.call(ctx, "INFO", "stats")
		if err := errors.Join(cpuErr, err); err != nil {
			return nil, err
		}
		sums[cpuColumn] += float64(cpu)
		add(ioColumn, stats, "total_reads_processed")
		add(ioColumn, stats, "total_writes_processed")
		add(waitsColumn, stats, "shard_waits")
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.command.Process.Pid))
		for _, thread := range threads {
			add(sleepsColumn, readFile(thread), "voluntary_ctxt_switches")
		}
	}
	return sums, nil
}
