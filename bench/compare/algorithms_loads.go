package main

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var (
	//go:embed sliding.lua
	slidingScript string
	//go:embed log.lua
	logScript string
	//go:embed permits.lua
	permitsScript string
)

// The limits of the calls.
const (
	smallLimit = 5
	fullLimit  = 1000 // the most that LOG and CL.ACQUIRE take
)

// A step is one call on each key.
type step struct {
	words []string // with anyKey in place of the key
	reply string   // how each reply must begin, in RESP
}

// anyKey stands for the key in a step.
var anyKey = keyName(0)

// A form is an algorithm as one kind of server runs it.
type form struct {
	script string // Lua, which words calls by EVALSHA; empty: words is a command
	// words returns the nth call on a key under a limit, counted from 1. A script gets them as ARGV.
	words func(limit, n int) []string
}

// An algorithm is a load of mode algorithms. No key expires and no token comes back during a run,
// so every reply is known beforehand, and is the same on both servers.
type algorithm struct {
	name         string
	ours, redis  form                      // redis.words is nil where Redis is not measured
	reply        func(limit, n int) string // how the reply to the nth call begins
	creates      []step                    // calls that make the key; empty: the first call does
	neverRefuses bool                      // the server counts, and the caller decides
	grows        bool                      // the state grows with each admitted call
	cpuTarget    float64                   // ratio to Redis; 0: none
	bytesTarget  float64                   // per key; 0: none
}

// fixedWords returns the words of a call in which LIMIT stands for the limit, BURST for one less,
// and HOLDER for an id of 16 bytes that is new with each call.
func fixedWords(text string) func(limit, n int) []string {
	return func(limit, n int) []string {
		return strings.Fields(strings.NewReplacer("KEY", anyKey, "LIMIT", strconv.Itoa(limit),
			"BURST", strconv.Itoa(limit-1), "HOLDER", fmt.Sprintf("holder:%09d", n)).Replace(text))
	}
}

func refusedFlag(limit, n int) int { return min(1, max(0, n-limit)) }

func throttleReply(limit, n int) string {
	return fmt.Sprintf("*5\r\n:%d\r\n:%d\r\n:%d\r\n", refusedFlag(limit, n), limit, max(0, limit-n))
}

func acquireReply(limit, n int) string {
	return fmt.Sprintf("*4\r\n:%d\r\n:%d\r\n:%d\r\n", refusedFlag(limit, n), limit, min(limit, n))
}

func scheduleReply(limit, n int) string { return fmt.Sprintf("*2\r\n:%d\r\n", refusedFlag(limit, n)) }

func counterReply(_, n int) string { return fmt.Sprintf(":%d\r\n", n+1) }

// tatLoad is the load that is also measured on an earlier build.
const tatLoad = "gcra"

// Windows are a year or a month long, so that hardly any run sees one end.
var algorithms = []algorithm{
	{name: tatLoad, reply: throttleReply, bytesTarget: 36,
		ours:  form{words: fixedWords("CL.THROTTLE KEY BURST 1 3600 1")},
		redis: form{gcraScript, fixedWords("BURST 1 3600 1")}},
	{name: "window", reply: throttleReply,
		ours: form{words: fixedWords("CL.THROTTLE KEY WINDOW LIMIT 31536000 1")}},
	{name: "calendar", reply: throttleReply,
		ours: form{words: fixedWords("CL.THROTTLE KEY WINDOW LIMIT MONTH@Europe/Berlin 1")}},
	{name: "sliding", reply: throttleReply, cpuTarget: 0.2, bytesTarget: 80,
		ours:  form{words: fixedWords("CL.THROTTLE KEY SLIDING LIMIT 31536000 1")},
		redis: form{slidingScript, fixedWords("LIMIT 31536000")}},
	{name: "log", reply: throttleReply, grows: true, cpuTarget: 0.2, bytesTarget: 110,
		ours:  form{words: fixedWords("CL.THROTTLE KEY LOG LIMIT 3600 1")},
		redis: form{logScript, fixedWords("LIMIT 3600")}},
	{name: "permits", reply: acquireReply, grows: true, cpuTarget: 0.2, bytesTarget: 150,
		ours:  form{words: fixedWords("CL.ACQUIRE KEY LIMIT 3600000 HOLDER")},
		redis: form{permitsScript, fixedWords("LIMIT 3600000 HOLDER")}},
	// One call an hour, and a wait of up to four: smallLimit calls are booked.
	{name: "schedule", reply: scheduleReply,
		ours: form{words: fixedWords("CL.SCHEDULE KEY 0 1 3600 1 14400000")}},
	{name: "incr", reply: counterReply, neverRefuses: true, cpuTarget: 1, bytesTarget: 56,
		creates: []step{{[]string{"INCR", anyKey}, ":1\r\n"}, {[]string{"EXPIRE", anyKey, "3600"}, ":1\r\n"}},
		ours:    form{words: fixedWords("INCR KEY")},
		redis:   form{words: fixedWords("INCR KEY")}},
}

// The parts of mode algorithms.
const (
	cpuPart    = "cpu"
	memoryPart = "memory"
	fullPart   = "full"
)

var algorithmParts = []string{cpuPart, memoryPart, fullPart}

// algorithmsPlan holds the flags of mode algorithms.
type algorithmsPlan struct {
	loads, parts string // names, separated by commas
	memoryCalls  int    // that fill cellserver in the part memory
	baseline     string // path of an earlier cellserver; empty: none is measured
	withRedis    bool
}

func algorithmNames() (names []string) {
	for _, a := range algorithms {
		names = append(names, a.name)
	}
	return names
}

func (p *algorithmsPlan) define(flags *flag.FlagSet) {
	flags.StringVar(&p.loads, "loads", strings.Join(algorithmNames(), ","), "which algorithms, by name")
	flags.StringVar(&p.parts, "parts", strings.Join(algorithmParts, ","), "what to measure of them")
	flags.IntVar(&p.memoryCalls, "memory-calls", 5_000_000, "calls that fill cellserver in the part memory; Redis gets a tenth")
	flags.StringVar(&p.baseline, "baseline", "", "an earlier cellserver binary, to compare the load gcra with")
	flags.BoolVar(&p.withRedis, "redis", true, "measure Redis too, which takes most of the time")
}

func (p algorithmsPlan) validate() error {
	errs := []error{checkLoadNames(p.loads, algorithmNames())}
	for name := range strings.SplitSeq(p.parts, ",") {
		if !slices.Contains(algorithmParts, name) {
			errs = append(errs, fmt.Errorf("-parts: %q is none of %s", name, strings.Join(algorithmParts, ", ")))
		}
	}
	if p.memoryCalls < 1 {
		errs = append(errs, errors.New("-memory-calls must be at least 1"))
	}
	return errors.Join(errs...)
}

// chosen returns the algorithms to measure in a part.
func (p algorithmsPlan) chosen(part string) []algorithm {
	return slices.DeleteFunc(slices.Clone(algorithms), func(a algorithm) bool {
		return !slices.Contains(strings.Split(p.parts, ","), part) ||
			!slices.Contains(strings.Split(p.loads, ","), a.name) || part == fullPart && !a.grows
	})
}
