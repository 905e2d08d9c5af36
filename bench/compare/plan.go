package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// load is what a closed loop does in one measurement: a number of clients, each with depth calls in flight.
type load struct {
	depth   int
	clients int
}

// mode is one kind of measurement. Its figures are defaults, with which it takes a few minutes.
type mode struct {
	name    string // the first argument
	rounds  int
	seconds float64 // approximate length of one measurement; 0: it ends by itself
	depths  string  // empty: there is no closed loop
	alone   bool    // a single client at depth 1 is a load too
	keys    int
	rate    int // calls per second, where calls are paced
	measure func(context.Context, bench) (string, error)

	workloads string // the mode runs once for each; empty: it does not use package loadgen
}

// plan is one run of the tool, as the command line asks for it.
type plan struct {
	mode
	loads       []load
	workload    string // the one that byWorkload has chosen; empty if the mode has none
	work        loadgen.Workload
	baseline    string // path of an earlier cellserver binary, or empty
	shards      int
	attacks     []attack // of mode bystander
	deployed    deployedPlan
	latency     latencyPlan
	library     libraryPlan
	gate        gatePlan
	algorithms  algorithmsPlan
	references  []string
	cellserver  string // path of the binary; empty: build it
	serverCores string // as taskset -c takes them
	clientCores string
	dir         string // where the servers have their folders
	out         string // file for the report; empty: standard output only
}

// bench is everything that a measurement needs.
type bench struct {
	plan
	binary     string // of cellserver
	cellModule string // redis-cell's shared object, or empty
	folder     string // of this run, on the disk to use
	setting    []fact
	progress   io.Writer // receives messages about what is going on
}

// fact is a line in the report's head: one of the circumstances in which its figures were measured.
type fact struct {
	name, value string
}

// define defines the flags that stand for one field of the plan.
func (p *plan) define(flags *flag.FlagSet) {
	flags.IntVar(&p.rounds, "rounds", p.rounds, "rounds; each measures everything on every server once")
	flags.IntVar(&p.keys, "keys", p.keys, "keys that calls draw from")
	flags.IntVar(&p.shards, "shards", 1, "shards of cellserver; the bars hold for 1")
	flags.StringVar(&p.cellserver, "cellserver", "", "cellserver binary (default: build ./cmd/cellserver)")
	flags.StringVar(&p.serverCores, "server-cores", "0", "cores of the servers, as taskset -c takes them")
	flags.StringVar(&p.clientCores, "client-cores", "1", "cores of the clients")
	flags.StringVar(&p.dir, "dir", os.TempDir(), "folder on the disk to use, for the servers' temporary folders")
	flags.StringVar(&p.out, "out", "", "file for the report, in markdown, in addition to standard output")
	if p.seconds > 0 {
		flags.Float64Var(&p.seconds, "seconds", p.seconds, "approximate length of one measurement")
	}
	if p.rate > 0 {
		flags.IntVar(&p.rate, "rate", p.rate, "calls per second")
	}
}

// length returns that of one measurement.
func (p plan) length() time.Duration { return time.Duration(p.seconds * float64(time.Second)) }

// byWorkload returns a plan for each workload of a valid plan, or the plan itself if it has none.
func (p plan) byWorkload() (plans []plan) {
	for p.workload = range strings.SplitSeq(p.workloads, ",") {
		p.work, _ = workloadNamed(p.workload, p.keys)
		plans = append(plans, p)
	}
	return plans
}

// defaultReferences returns redis-cell if the module is available, or else the script that stands in for it.
func (m mode) defaultReferences(cellModule string) []string {
	switch {
	case m.name == "throughput" && cellModule != "":
		return []string{redisCell, null}
	case m.name == "throughput":
		return []string{redisLua, null}
	case cellModule != "" || m.name == "scripts":
		return []string{redisCell}
	}
	return []string{redisLua}
}

// parseLoads returns one load per depth, and last, if requested, that of a single client at depth 1.
func parseLoads(depths string, clients int, alone bool) ([]load, error) {
	var loads []load
	for field := range strings.SplitSeq(depths, ",") {
		depth, err := strconv.Atoi(field)
		if err != nil || depth < 1 {
			return nil, fmt.Errorf("-depths: %q is not a positive number", field)
		}
		if slices.Contains(loads, load{depth, clients}) {
			return nil, fmt.Errorf("-depths: %d is named twice", depth)
		}
		loads = append(loads, load{depth, clients})
	}
	if single := (load{depth: 1, clients: 1}); alone && !slices.Contains(loads, single) {
		loads = append(loads, single)
	}
	return loads, nil
}

// validate reports everything that is wrong with the plan, joined.
func (p plan) validate(cellModule string) error {
	var errs []error
	if p.rounds < 1 {
		errs = append(errs, errors.New("-rounds must be at least 1"))
	}
	if !slices.Contains([]string{"load", "algorithms", "policies"}, p.name) && !(p.seconds > 0) {
		errs = append(errs, errors.New("-seconds must be above 0"))
	}
	if slices.Contains([]string{"latency", "snapshot", "bystander", "library", "cellgate"}, p.name) && p.rate < 1 {
		errs = append(errs, errors.New("-rate must be at least 1"))
	}
	if p.name == "library" {
		errs = append(errs, p.library.validate())
	}
	if p.name == "cellgate" {
		errs = append(errs, p.gate.validate())
	}
	if p.name == "algorithms" {
		errs = append(errs, p.algorithms.validate())
	}
	if p.keys < 1 {
		errs = append(errs, errors.New("-keys must be at least 1"))
	}
	if p.shards < 1 {
		errs = append(errs, errors.New("-shards must be at least 1"))
	}
	if len(p.loads) > 0 && p.loads[0].clients < 1 || p.name == "latency" && p.latency.clients < 1 || p.name == "deployed" && p.deployed.clients < 1 {
		errs = append(errs, errors.New("-clients must be at least 1"))
	}
	if p.deployed.depth < 0 {
		errs = append(errs, errors.New("-depth must be at least 1"))
	}
	if p.latency.points != "" && !p.latency.ladder {
		errs = append(errs, errors.New("-points needs the part ladder"))
	}
	if p.workload != "" {
		for name := range strings.SplitSeq(p.workloads, ",") {
			_, err := workloadNamed(name, p.keys)
			errs = append(errs, err)
		}
	}
	for i, name := range p.references {
		switch {
		case !slices.Contains([]string{redisLua, redisCell, null}, name):
			errs = append(errs, fmt.Errorf("-references: %q is none of redis-lua, redis-cell, null", name))
		case slices.Contains(p.references[:i], name):
			errs = append(errs, fmt.Errorf("-references: %s is named twice", name))
		case name == redisCell && cellModule == "":
			errs = append(errs, errors.New("-references: redis-cell needs REDIS_CELL_SO, the path of the module's shared object"))
		}
	}
	return errors.Join(errs...)
}

// contenders returns cellserver first, then the plan's references in their order, then the baseline.
func contenders(p plan, binary, cellModule string) []contender {
	ours := []string{binary, "--bind", "127.0.0.1", "--shards", strconv.Itoa(p.shards), "--save", ""}
	redis := []string{"redis-server", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"}
	all := []contender{{name: cellserver, argv: ours, work: p.work}}
	for _, name := range p.references {
		c := contender{name: name, work: p.work}
		switch name {
		case redisLua:
			c.argv, c.script = redis, gcraScript
		case redisCell:
			c.argv = append(redis[:len(redis):len(redis)], "--loadmodule", cellModule)
		case null:
			c.argv, c.constant = append(ours[:len(ours):len(ours)], "--constant-reply", "yes"), true
		}
		all = append(all, c)
	}
	if p.baseline != "" {
		all = append(all, contender{name: earlier, argv: append([]string{p.baseline}, ours[1:]...), work: p.work})
	}
	return all
}
