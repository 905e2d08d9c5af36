package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// modes returns all modes; the first one is the default.
func modes() []mode {
	return []mode{
		{name: "throughput", rounds: 11, seconds: 0.5, depths: "1,16,128", alone: true, keys: 2_000_000, workloads: longLived + ",short-lived", measure: measureThroughput},
		{name: "deployed", rounds: 15, seconds: 0.5, keys: 2_000_000, workloads: longLived, measure: measureDeployed},
		{name: "latency", rounds: 3, seconds: 8, keys: 2_000_000, rate: 200_000, workloads: longLived, measure: measureLatency},
		{name: "load", rounds: 3, keys: 1_000_000, measure: measureLoad},
		{name: "snapshot", rounds: 5, seconds: 3, keys: 10_000_000, rate: 20_000, measure: measureSnapshot},
		{name: "scripts", rounds: 5, seconds: 0.5, depths: "1,16", keys: 200_000, workloads: longLived, measure: measureScripts},
		{name: "bystander", rounds: 3, seconds: 3, keys: 1_000_000, rate: 1000, measure: measureBystander},
		{name: "library", rounds: 5, seconds: 1, keys: 1_000_000, rate: 10_000, measure: measureLibrary},
		{name: "cellgate", rounds: 7, seconds: 2.5, keys: 10_000, rate: 5000, measure: measureGate},
		{name: "algorithms", rounds: 5, keys: 64_000, measure: measureAlgorithms},
		{name: "policies", rounds: 7, seconds: 3, keys: 2_000_000, rate: 20_000, measure: measurePolicies},
	}
}

// parsePlan reads the command line. cellModule is the path of redis-cell's shared object, or empty.
func parsePlan(args []string, cellModule string) (plan, error) {
	p := plan{mode: modes()[0]}
	for _, m := range modes() {
		if len(args) > 0 && args[0] == m.name {
			p.mode, args = m, args[1:]
			break
		}
	}
	flags := flag.NewFlagSet("compare "+p.name, flag.ContinueOnError)
	flags.SetOutput(os.Stderr)
	p.define(flags)
	names := strings.Join(p.defaultReferences(cellModule), ",")
	switch p.name {
	case "library":
		p.library.define(flags)
	case "cellgate":
		p.gate.define(flags)
	case "algorithms":
		p.algorithms.define(flags)
	case "policies":
		names = redisLua
	default:
		flags.StringVar(&names, "references", names, "what to compare with; redis-cell needs REDIS_CELL_SO")
	}
	if p.workloads != "" {
		p.workload = longLived
	}
	switch p.name {
	case "throughput", "scripts":
		flags.StringVar(&p.workloads, "workloads", p.workloads, "any of "+strings.Join(workloadNames, ",")+"; each has a report")
	case "deployed":
		p.deployed.define(flags)
	case "latency":
		p.latency.define(flags)
	}
	if p.name == "throughput" || p.name == "deployed" || p.name == "policies" {
		flags.StringVar(&p.baseline, "baseline", "", "an earlier cellserver binary, to compare with as well")
	}
	attackNames := ""
	if p.name == "bystander" {
		flags.StringVar(&attackNames, "attacks", "", "which attacks, by name (default: all)")
	}
	clients, benchmarked := 0, p.depths != ""
	if benchmarked {
		flags.StringVar(&p.depths, "depths", p.depths, "pipeline depths, each with -clients")
		flags.IntVar(&clients, "clients", 50, "connections")
	}
	if err := flags.Parse(args); err != nil {
		return plan{}, err
	}
	if flags.NArg() > 0 {
		return plan{}, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if benchmarked {
		var err error
		if p.loads, err = parseLoads(p.depths, clients, p.alone); err != nil {
			return plan{}, err
		}
	}
	var err error
	if p.attacks, err = parseAttacks(attackNames); err != nil {
		return plan{}, err
	}
	if p.references = nil; names != "" {
		p.references = strings.Split(names, ",")
	} else if p.name == "scripts" {
		return plan{}, errors.New("-references: mode scripts needs one")
	}
	if p.baseline != "" {
		if p.baseline, err = filepath.Abs(p.baseline); err != nil {
			return plan{}, err
		}
	}
	return p, p.validate(cellModule)
}

// parseAttacks reads a list of names; an empty one means all attacks.
func parseAttacks(names string) (chosen []attack, err error) {
	if names == "" {
		return slices.Clone(attacks()), nil
	}
	for name := range strings.SplitSeq(names, ",") {
		a, err := attackNamed(name)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, a)
	}
	return chosen, nil
}
