package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// A row is one thing whose cost mode deployed measures.
type row struct {
	name   string
	depth  int
	target float64 // the most CPU time of a call, as a ratio; 0: none
	deployment
	form        string // of loadgen.Forms; empty: the plain call
	ownBare     bool   // the bare server gets that form too
	tenfold     bool   // it has ten times the keys
	besideRedis bool   // its ratio is to Redis set up alike, not to the bare server
}

var rows = []row{
	{name: "noise", depth: 128},
	{name: "user", depth: 128, target: 1.15, deployment: deployment{user: true}},
	{name: "calendar", depth: 128, target: 1.15, form: "calendar"},
	{name: "aof", depth: 128, target: 1.6, deployment: deployment{aof: everySecond}},
	{name: "replica", depth: 128, target: 1.35, deployment: deployment{replica: true}},
	{name: "tls", depth: 128, deployment: deployment{tls: true}},
	{name: "all", depth: 16, target: 0.2, deployment: advised, besideRedis: true},

	{name: "bare", depth: 128}, // for -baseline
	{name: "check", depth: 128, target: 1.15, form: "check", ownBare: true, deployment: deployment{aof: everySecond, skipping: shipped}},
	{name: "check-0", depth: 128, form: "check", ownBare: true, deployment: deployment{aof: everySecond, skipping: onlyMinTTL}},
	{name: "aof-no", depth: 128, deployment: deployment{aof: whenever}},
	{name: "aof-always", depth: 128, deployment: deployment{aof: always}},
	{name: "cluster", depth: 16, target: 1.05, deployment: deployment{cluster: true}},
	{name: "size", depth: 128, target: 1.4, tenfold: true},
	{name: "pthrottle", depth: 128, target: 1.1, form: "pthrottle"},
	{name: "window", depth: 128, target: 1.1, form: "window"},
	{name: "numbers", depth: 128, target: 1.1, form: "numbers"},
	{name: "signs", depth: 128, target: 1.1, form: "signs"},
	{name: "tag", depth: 128, target: 1.1, form: "tag"},
	{name: "three", depth: 128, target: 2.5, form: "three"},
}

// deployedPlan holds the flags of mode deployed.
type deployedPlan struct {
	rows           []row
	depth, clients int
	redis          bool
}

func (p *deployedPlan) define(flags *flag.FlagSet) {
	defineRows(flags, &p.rows, rows, "all", func(r row) string { return r.name })
	flags.IntVar(&p.depth, "depth", 0, "pipeline depth of all rows (default: that of each row's target)")
	flags.IntVar(&p.clients, "clients", 50, "connections")
	flags.BoolVar(&p.redis, "redis", false, "also compare each row that Redis can do with Redis set up alike")
}

// defineRows defines the flag -rows, which chooses from all. The default is those up to the one named last.
func defineRows[R any](flags *flag.FlagSet, chosen *[]R, all []R, last string, nameOf func(R) string) {
	var names []string
	for _, r := range all {
		names = append(names, nameOf(r))
	}
	*chosen = all[:slices.Index(names, last)+1]
	flags.Func("rows", "any of "+strings.Join(names, ",")+" (default: those up to "+last+")", func(list string) error {
		*chosen = nil
		for name := range strings.SplitSeq(list, ",") {
			if !slices.Contains(names, name) {
				return fmt.Errorf("%q is none of %s", name, strings.Join(names, ", "))
			}
			*chosen = append(*chosen, all[slices.Index(names, name)])
		}
		return nil
	})
}

// A comparison is a line of the report: the CPU time of a call on one server, to that on another.
type comparison struct {
	load              load
	server, reference string
	target            float64
	// byMeans says that the server rewrites its AOF in some rounds only, which a median would count
	// in all rounds or in none.
	byMeans bool
}

// comparisons returns the lines of the report, and the servers that they need.
func (b bench) comparisons() (lines []comparison, needed []contender) {
	add := func(c contender, r row) string {
		if c.name == earlier {
			r.skipping = "" // it may not know the directives
		}
		c = c.deployed(r.deployment)
		c.name += " " + r.name
		if r.form != "" {
			c.work.Form, _ = loadgen.FormNamed(r.form)
		}
		if r.tenfold {
			c.work.Keys *= 10
		}
		if !slices.ContainsFunc(needed, func(other contender) bool { return other.name == c.name }) {
			needed = append(needed, c)
		}
		return c.name
	}
	all := contenders(b.plan, b.binary, b.cellModule)
	builds, references := slices.Concat(all[:1], all[1+len(b.references):]), all[1:1+len(b.references)]
	for _, r := range b.deployed.rows {
		l := load{r.depth, b.deployed.clients}
		if b.deployed.depth > 0 && b.deployed.depth != r.depth {
			l.depth, r.target = b.deployed.depth, 0
		}
		line := func(server, reference string, hasTarget bool) {
			c := comparison{load: l, server: server, reference: reference, byMeans: r.aof != ""}
			if hasTarget {
				c.target = r.target
			}
			lines = append(lines, c)
		}
		bare := row{name: "bare"}
		if r.ownBare {
			bare = row{name: "bare " + r.form, form: r.form}
		}
		for _, build := range builds {
			if (!r.besideRedis || len(references) == 0) && (r.name != bare.name || len(builds) == 1) {
				line(add(build, r), add(build, bare), !r.besideRedis)
			}
			if r.besideRedis || b.deployed.redis && r.form == "" && !r.cluster {
				for _, reference := range references {
					line(add(build, r), add(reference, r), r.besideRedis && reference.name == redisCell)
				}
			}
		}
		if len(builds) > 1 {
			line(add(builds[0], r), add(builds[1], r), false)
		}
	}
	return lines, needed
}

// measureDeployed measures what each row costs, and the lag of the replicas.
func measureDeployed(ctx context.Context, b bench) (string, error) {
	lines, needed := b.comparisons()
	servers, err := b.startAll(ctx, needed, b.folder, b.progress)
	defer stopAll(servers)
	if err != nil {
		return "", err
	}
	for _, c := range lines {
		if !slices.Contains(b.loads, c.load) {
			b.loads = append(b.loads, c.load)
		}
	}
	r, err := b.measureRounds(ctx, servers, b.progress, func(l load, s *server) bool {
		return slices.ContainsFunc(lines, func(c comparison) bool { return c.load == l && (c.server == s.name || c.reference == s.name) })
	})
	if err != nil {
		return "", err
	}
	var text strings.Builder
	writeHead(&text, b.setting, "CPU time of a call, as deployed")
	writeComparisons(&text, r, lines)
	err = b.writeLags(ctx, &text, servers)
	return text.String(), err
}

func writeComparisons(text *strings.Builder, r results, lines []comparison) {
	fmt.Fprintf(text, "\n## Median [range] of %d rounds; with an AOF, the verdict is on the ratio of the means\n\n", r.rounds)
	text.WriteString("| depth | server | CPU µs | core busy | rewrites | beside | CPU µs | ratio | of the means | target | verdict |\n")
	text.WriteString("| ---: | --- | ---: | ---: | ---: | --- | ---: | ---: | ---: | ---: | --- |\n")
	for _, c := range lines {
		var rewrites int64
		for _, s := range r.samples[c.load][c.server] {
			rewrites += s.rewrites
		}
		sum := func(server string) (micros float64) {
			for _, s := range r.samples[c.load][server] {
				micros += s.cpuMicrosPerRequest
			}
			return micros
		}
		ratio, ofMeans := r.ratio(c.load, c.server, c.reference, cpuMicrosPerRequest), sum(c.server)/sum(c.reference)
		judged := ratio.median
		if c.byMeans {
			judged = ofMeans
		}
		fmt.Fprintf(text, "| %d | %s | %.3f | %.0f%% | %d | %s | %.3f | %v | %s | %s |\n", c.load.depth,
			c.server, r.median(c.load, c.server, cpuMicrosPerRequest), 100*r.median(c.load, c.server, coreBusy), rewrites,
			c.reference, r.median(c.load, c.reference, cpuMicrosPerRequest), ratio, formatRatio(ofMeans), verdict(judged, c.target))
	}
}

// verdict returns two cells of a table: the most that a figure may be, and whether it is within
// that. A target of 0 is none.
func verdict(figure, target float64) string {
	switch {
	case target == 0:
		return " | "
	case figure <= target:
		return fmt.Sprintf("%g | pass", target)
	}
	return fmt.Sprintf("%g | FAIL", target)
}
