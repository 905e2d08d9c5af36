package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	floodPolicies = growthPolicies + "anon day 100/day\napi hour 600/1h sliding\napi month 6000/month\nreset tries 5/1h\n"
	spendBudget   = "CL.CHECK # tokens 500000000000"
)

// A floodCase is the call of a flood, in which # stands for a new name, and what the server has before.
type floodCase struct {
	name, title, each string
	before            string // calls for half of -keys
	budgetsPercent    int    // of maxmemory, which monthly budgets take before

	// cellserver has its default policy, and not volatile-ttl. The baseline has volatile-ttl in any case.
	byDefault bool
	isRefused bool // by default
}

var floodCases = []floodCase{
	{name: "throttle", title: "CL.THROTTLE", each: "CL.THROTTLE # 99 100 86400"},
	{name: "prefix", title: "CL.THROTTLE with a prefix", each: "CL.THROTTLE rl:api:# 99 100 86400"},
	{name: "check", title: "CL.CHECK", each: "CL.CHECK # anon 1"},
	{name: "two", title: "CL.CHECK on two limits", each: "CL.CHECK # api 1"},
	{name: "spent", title: "CL.CHECK that spends all", each: "CL.CHECK # anon 100"},
	{
		name: "budgets", title: "CL.CHECK beside budgets", each: "CL.CHECK # anon 1",
		before: "CL.CHECK c# tokens 500000000000; CL.CHECK c# tokens 1",
	},
	{name: "reserve", title: "CL.RESERVE", each: "CL.RESERVE r 86400000 # anon 1"},
	shortFlood(0), shortFlood(60), shortFlood(85), shortFlood(93),
	{name: "logs93", title: "short logs, with budgets in 93%", each: "CL.CHECK # login 1", budgetsPercent: 93, byDefault: true},
	{name: "refused", title: "refused long keys", each: "CL.CHECK # tokens 1", budgetsPercent: 93, byDefault: true, isRefused: true},
}

// shortFlood is on buckets, which share their table with the budgets.
func shortFlood(percent int) floodCase {
	return floodCase{
		name: fmt.Sprint("short", percent), title: fmt.Sprintf("short keys, with budgets in %d%%", percent),
		each: "CL.CHECK # reset 1", budgetsPercent: percent, byDefault: true,
	}
}

const (
	floodKeyBytes   = 50      // of maxmemory for each of -keys
	floodOtherBytes = 4 << 20 // for what a server takes without keys
)

func defineFlood(p *plan, flags *flag.FlagSet) {
	defineBaseline(p, flags)
	for _, c := range floodCases {
		p.rows = append(p.rows, c.name)
	}
	defineNames(flags, &p.rows, "rows", slices.Clone(p.rows))
}

// flood measures calls with new names on servers that are at maxmemory.
func (b *bench) flood(ctx context.Context) error {
	kinds := []string{cellserver}
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	for _, c := range floodCases {
		if !slices.Contains(b.rows, c.name) {
			continue
		}
		t := &table{title: "A flood of " + c.title, columns: []string{cpuColumn, longestColumn}, compared: 2}
		var servers []*server
		for _, kind := range kinds {
			f, err := b.startFlooded(ctx, kind, c)
			if err != nil {
				return err
			}
			servers = append(servers, f.server)
			t.add(kind, func(ctx context.Context) (figures, error) { return f.turn(ctx, b.keys/4) }, baseline)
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

// A flooded is a server that is being flooded.
type flooded struct {
	*server
	floodCase
	sends, refusals int
}

// startFlooded returns once the server has evicted or refused as many keys as the flood has room for.
func (b *bench) startFlooded(ctx context.Context, kind string, c floodCase) (*flooded, error) {
	most := floodOtherBytes + b.keys*floodKeyBytes
	options := []string{"--maxmemory", strconv.Itoa(most)}
	if kind == baseline || !c.byDefault {
		options = append(options, "--maxmemory-policy", "volatile-ttl")
	}
	s, err := b.start(ctx, kind, contender{kind: kind, policies: floodPolicies, options: options})
	if err != nil {
		return nil, err
	}
	f := &flooded{server: s, floodCase: c}
	_, err = s.call(ctx, strings.Fields(otherCall)...) // while its key has room
	if err == nil && c.before != "" {
		_, err = s.repeat(ctx, c.before, func(calls int) int { return min(256, b.keys/2-calls) })
	}
	if err == nil {
		err = f.addBudgets(ctx, most*c.budgetsPercent/100)
	}
	for evicted := 0.0; err == nil && int(evicted)+f.refusals < b.keys*(100-c.budgetsPercent)/100; {
		if err = f.send(ctx, c.each, b.keys/8); err == nil {
			evicted, err = s.info(ctx, "stats", "evicted_keys")
		}
	}
	return f, err
}

// addBudgets adds them until the server uses so many bytes, in ever smaller steps.
func (f *flooded) addBudgets(ctx context.Context, bytes int) error {
	const mostBudgetBytes = 200
	for {
		used, err := f.info(ctx, "memory", "used_memory")
		if err != nil || int(used) >= bytes {
			return err
		}
		if err := f.send(ctx, spendBudget, 16+(bytes-int(used))/mostBudgetBytes); err != nil {
			return err
		}
	}
}

// send calls with so many new names, in pipelines of 128.
func (f *flooded) send(ctx context.Context, call string, names int) error {
	f.sends++
	call = strings.ReplaceAll(call, "#", fmt.Sprintf("f%04d#", f.sends))
	_, err := f.repeatExcusing(ctx, call, func(calls int) int { return min(128, names-calls) }, func(reply error) bool {
		f.refusals++
		return f.isRefused && strings.Contains(reply.Error(), "OOM")
	})
	return err
}

// turn measures the CPU time of a flood by itself, and then the waits of another caller during the next.
func (f *flooded) turn(ctx context.Context, names int) (figures, error) {
	before, err1 := cpuTime(f.process)
	err2 := f.send(ctx, f.each, names)
	after, err3 := cpuTime(f.process)
	waits, err4 := f.longestWaitDuring(ctx, func() error { return f.send(ctx, f.each, names/4) })
	return figures{cpuColumn: micros(after-before) / float64(names), longestColumn: waits[longestColumn]},
		errors.Join(err1, err2, err3, err4)
}
