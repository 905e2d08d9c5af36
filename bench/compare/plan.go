package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A mode is one kind of measurement. It takes the sizes that are not zero in modes as flags.
type mode struct {
	name    string // the first argument
	measure func(*bench, context.Context) error
	define  func(*plan, *flag.FlagSet) // its other flags; nil: it has none

	rounds, keys, clients int
	length                time.Duration // of one turn; 0: a turn ends by itself
}

// modes has the default mode first.
var modes = []mode{
	{"throughput", (*bench).throughput, defineThroughput, 11, 2_000_000, 50, 500 * time.Millisecond},
	{"shapes", (*bench).shapes, defineShapes, 11, 2_000_000, 50, 500 * time.Millisecond},
	{"deployed", (*bench).deployed, defineDeployed, 15, 2_000_000, 50, 500 * time.Millisecond},
	{"shards", (*bench).severalShards, defineShards, 21, 2_000_000, 24, 400 * time.Millisecond},
	{"latency", (*bench).latency, defineLatency, 3, 2_000_000, 4, 8 * time.Second},
	{"steady", (*bench).steady, defineSteady, 5, 2_000_000, 4, 8 * time.Second},
	{"sustained", (*bench).sustained, defineSustained, 1, 2_000_000, 4, 10 * time.Minute},
	{"policies", (*bench).policies, defineBaseline, 7, 2_000_000, 50, 0},
	{"changes", (*bench).changes, defineBaseline, 41, 200_000, 50, 0},
	{"algorithms", (*bench).algorithms, defineAlgorithms, 5, 64_000, 50, 0},
	{"growth", (*bench).costsAsItGrows, defineGrowth, 5, 1_000_000, 1, 100 * time.Millisecond},
	{"flood", (*bench).flood, defineFlood, 11, 1_000_000, 1, 0},
	{"startup", (*bench).startup, nil, 3, 2_000_000, 50, 0},
	{"crash", (*bench).crash, defineBaseline, 3, 2_000_000, 4, 0},
	{"relay", (*bench).relay, defineRelay, 21, 100_000, 50, 500 * time.Millisecond},
	{"library", (*bench).library, defineLibrary, 31, 2_000_000, 1, 100 * time.Millisecond},
	{"cellgate", (*bench).cellgate, defineCellgate, 21, 10_000, 1, 300 * time.Millisecond},
	{"release", (*bench).release, defineRelease, 15, 100_000, 64, 500 * time.Millisecond},
	{"replay", (*bench).replay, nil, 3, 1_000_000, 1, 0},
}

// A plan is what the command line and the environment ask for.
type plan struct {
	mode
	shards                   int
	serverCores, clientCores string // as taskset -c takes them
	dir                      string // where the servers have their folders

	// These are absolute paths, since each process runs in a folder of its own.
	cellserver, gate string // empty: the tool builds them
	baseline         string // an earlier cellserver, or empty
	checkout         string // of an earlier release, or empty
	cellModule       string // redis-cell's shared object, or empty
	ratelimit        string // envoyproxy/ratelimit, or empty

	// Each of these belongs to one or two modes.
	references, rows  []string
	stores            []string
	depths, rates     []int
	counts            []int // of shards
	form, points      string
	traffic           string // a folder
	rate, memoryCalls int
	idle              int
	bare              bool
}

// parsePlan reads the command line.
func parsePlan(args []string) (plan, error) {
	p := plan{mode: modes[0], shards: 1}
	if i := slices.IndexFunc(modes, func(m mode) bool { return len(args) > 0 && args[0] == m.name }); i >= 0 {
		p.mode, args = modes[i], args[1:]
	}
	p.cellModule, p.ratelimit = os.Getenv("REDIS_CELL_SO"), os.Getenv("CELLSERVER_RATELIMIT")
	flags := flag.NewFlagSet("compare "+p.name, flag.ContinueOnError)
	defineCount(flags, &p.rounds, "rounds", "rounds, in each of which every row has one turn")
	defineCount(flags, &p.keys, "keys", "keys that calls draw from")
	defineCount(flags, &p.clients, "clients", "connections, or concurrent callers")
	if p.name != theShards { // which has -counts
		defineCount(flags, &p.shards, "shards", "shards of cellserver")
	}
	flags.StringVar(&p.cellserver, "cellserver", "", "cellserver binary (default: build ./cmd/cellserver)")
	flags.StringVar(&p.serverCores, "server-cores", "0", "cores of the servers, as taskset -c takes them")
	flags.StringVar(&p.clientCores, "client-cores", "1", "cores of the clients")
	flags.StringVar(&p.dir, "dir", os.TempDir(), "folder on the disk to use, for the servers' temporary folders")
	if p.length > 0 {
		flags.Func("seconds", fmt.Sprintf("length of one turn (default %g)", p.length.Seconds()), func(text string) (err error) {
			if p.length, err = time.ParseDuration(text + "s"); err != nil || p.length <= 0 {
				return errors.New("not a positive number")
			}
			return nil
		})
	}
	if p.define != nil {
		p.define(&p, flags)
	}
	err := flags.Parse(args)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	for _, path := range []*string{&p.dir, &p.cellserver, &p.gate, &p.baseline, &p.checkout, &p.cellModule, &p.ratelimit} {
		if err == nil && *path != "" {
			*path, err = filepath.Abs(*path)
		}
	}
	return p, err
}

func defineBaseline(p *plan, flags *flag.FlagSet) {
	flags.StringVar(&p.baseline, "baseline", "", "an earlier cellserver binary, to compare with as well")
}

// defineCount defines a flag for a positive number, whose default is in n.
func defineCount(flags *flag.FlagSet, n *int, name, usage string) {
	flags.Func(name, fmt.Sprintf("%s (default %d)", usage, *n), func(text string) (err error) {
		*n, err = parseCount(text)
		return err
	})
}

func parseCount(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a positive number", text)
	}
	return n, nil
}

// defineCounts defines a flag for rising numbers with commas between them, whose default is in list.
func defineCounts(flags *flag.FlagSet, list *[]int, name, usage string) {
	flags.Func(name, fmt.Sprintf("%s, rising, with commas (default %v)", usage, *list), func(text string) error {
		*list = nil
		for field := range strings.SplitSeq(text, ",") {
			n, err := parseCount(field)
			if err != nil {
				return err
			}
			if len(*list) > 0 && n <= slices.Max(*list) {
				return fmt.Errorf("%q is not above the number before it", field)
			}
			*list = append(*list, n)
		}
		return nil
	})
}

// defineNames defines a flag that chooses from the known names, whose default is in list.
func defineNames(flags *flag.FlagSet, list *[]string, name string, known []string) {
	usage := fmt.Sprintf("any of %s (default %s)", strings.Join(known, ","), strings.Join(*list, ","))
	flags.Func(name, usage, func(text string) error {
		*list = strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
		for _, chosen := range *list {
			if !slices.Contains(known, chosen) {
				return fmt.Errorf("%q is none of %s", chosen, strings.Join(known, ", "))
			}
		}
		return nil
	})
}
