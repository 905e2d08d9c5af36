package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// twoShards is a second cellserver with two event loops, both of which a script stops.
const twoShards = "two shards"

// Bars on the CPU time of an EVALSHA.
const (
	scriptBar    = 0.75 // to redis-cell
	twoShardsBar = 1.30 // to one shard
)

// limitScript is what users of redis-cell run by EVALSHA: one CL.THROTTLE for each of its keys.
type limitScript struct {
	name string
	keys int
	text string
}

var limitScripts = []limitScript{
	{"one CL.THROTTLE", 1, `return redis.call("CL.THROTTLE", KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])`},
	{"three CL.THROTTLE", 3, `redis.call("CL.THROTTLE", KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])
redis.call("CL.THROTTLE", KEYS[2], ARGV[1], ARGV[2], ARGV[3], ARGV[4])
return redis.call("CL.THROTTLE", KEYS[3], ARGV[1], ARGV[2], ARGV[3], ARGV[4])`},
}

// measureScripts measures the scripts one after the other, each on new servers.
func measureScripts(ctx context.Context, b bench) (string, error) {
	var text strings.Builder
	writeHead(&text, b.setting, "Scripts")
	fmt.Fprintf(&text, "\n## Median of %d rounds; ratios as median [range]\n\n", b.rounds)
	text.WriteString("| script | depth | clients | server | CPU µs/request | to | CPU ratio | bar | verdict |\n")
	text.WriteString("| --- | ---: | ---: | --- | ---: | --- | ---: | ---: | --- |\n")
	for _, script := range limitScripts {
		r, err := compare(ctx, b.plan, scriptContenders(b, script), b.folder, b.progress)
		if err != nil {
			return "", err
		}
		writeScript(&text, script.name, r)
	}
	return text.String(), nil
}

// scriptContenders returns cellserver with the plan's shards and with two, and the references, all with the same script.
func scriptContenders(b bench, script limitScript) []contender {
	all := contenders(b.plan, b.binary, b.cellModule)
	wider := b.plan
	wider.shards, wider.references = 2, nil
	second := contenders(wider, b.binary, b.cellModule)[0]
	second.name = twoShards
	all = slices.Insert(all, 1, second)
	for i := range all {
		all[i].script, all[i].scriptKeys = script.text, script.keys
	}
	return all
}

// writeScript writes the rows of one script. The reference is the last server.
func writeScript(text *strings.Builder, name string, r results) {
	for _, l := range r.loads {
		for _, server := range r.servers {
			fmt.Fprintf(text, "| %s | %d | %d | %s | %.2f |", name, l.depth, l.clients, server, r.median(l, server, cpuMicrosPerRequest))
			to, limit := cellserver, twoShardsBar
			switch server {
			case cellserver:
				to, limit = r.servers[len(r.servers)-1], scriptBar
			case twoShards:
			default:
				text.WriteString(" | | | |\n")
				continue
			}
			fmt.Fprintf(text, " %s |", to)
			writeJudged(text, r.ratio(l, server, to, cpuMicrosPerRequest), limit)
		}
	}
}

// writeJudged ends a row with a ratio, the most that it may be, and the verdict.
func writeJudged(text *strings.Builder, ratio spread, bar float64) {
	fmt.Fprintf(text, " %v | %s |\n", ratio, verdict(ratio.median, bar))
}
