package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

const floodPolicies = growthPolicies + "anon day 100/day\napi hour 600/1h sliding\napi month 6000/month\n"

// floodCases are the calls of a flood, in which # stands for a new name, and what the server has before.
var floodCases = []struct{ name, call, before string }{
	{"CL.THROTTLE", "CL.THROTTLE # 99 100 86400", ""},
	{"CL.THROTTLE with a prefix", "CL.THROTTLE rl:api:# 99 100 86400", ""},
	{"CL.CHECK", "CL.CHECK # anon 1", ""},
	{"CL.CHECK on two limits", "CL.CHECK # api 1", ""},
	{"CL.CHECK that spends all", "CL.CHECK # anon 100", ""},
	{"CL.CHECK beside budgets", "CL.CHECK # anon 1", "CL.CHECK c# tokens 500000000000; CL.CHECK c# tokens 1"},
	{"CL.RESERVE", "CL.RESERVE r 86400000 # anon 1", ""},
}

const (
	floodKeyBytes   = 50      // of maxmemory for each of -keys
	floodOtherBytes = 4 << 20 // for what a server takes without keys
)

// flood measures calls with new names on servers that are at maxmemory.
func (b *bench) flood(ctx context.Context) error {
	kinds := []string{cellserver}
	if b.baseline != "" {
		kinds = append(kinds, baseline)
	}
	for _, c := range floodCases {
		t := &table{title: "A flood of " + c.name, columns: []string{cpuColumn, longestColumn}, compared: 2}
		var servers []*server
		for _, kind := range kinds {
			f, err := b.startFlooded(ctx, kind, c.call, c.before)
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
	each  string // call
	sends int
}

func (b *bench) startFlooded(ctx context.Context, kind, call, before string) (*flooded, error) {
	s, err := b.start(ctx, kind, contender{kind: kind, policies: floodPolicies, options: []string{
		"--maxmemory", strconv.Itoa(floodOtherBytes + b.keys*floodKeyBytes), "--maxmemory-policy", "volatile-ttl",
	}})
	if err == nil && before != "" {
		_, err = s.repeat(ctx, before, func(calls int) int { return min(256, b.keys/2-calls) })
	}
	f := &flooded{server: s, each: call}
	for evicted := 0.0; err == nil && evicted < float64(b.keys); {
		if err = f.send(ctx, b.keys/4); err == nil {
			evicted, err = s.info(ctx, "stats", "evicted_keys")
		}
	}
	return f, err
}

// send calls with so many new names, in pipelines of 128.
func (f *flooded) send(ctx context.Context, names int) error {
	f.sends++
	call := strings.ReplaceAll(f.each, "#", fmt.Sprintf("f%04d#", f.sends))
	_, err := f.repeat(ctx, call, func(calls int) int { return min(128, names-calls) })
	return err
}

// turn measures the CPU time of a flood by itself, and then the waits of another caller during the next.
func (f *flooded) turn(ctx context.Context, names int) (figures, error) {
	before, err1 := cpuTime(f.process)
	err2 := f.send(ctx, names)
	after, err3 := cpuTime(f.process)
	waits, err4 := f.longestWaitDuring(ctx, func() error { return f.send(ctx, names/4) })
	return figures{cpuColumn: micros(after-before) / float64(names), longestColumn: waits[longestColumn]},
		errors.Join(err1, err2, err3, err4)
}
