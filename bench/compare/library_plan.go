package main

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// Names of the libraries, as the report spells them.
const (
	ourLibrary = "limiter"
	redisRate  = "redis_rate"
)

// Names of the loads that run only on our library, with its store stopped.
const (
	outageLoad = "outage"
	memoryLoad = "memory"
)

// manyCallers is the number of goroutines in every load but that of a single caller.
const manyCallers = 64

// A libraryLoad is a load that both libraries get, from callers that call as fast as they can.
type libraryLoad struct {
	name    string
	callers int
	hot     bool          // all calls are on one key
	limit   limiter.Limit // without Name and Key
	exceeds bool          // refusals are expected
	// timedEvery is the distance between timed calls. Reading the clock twice costs a good part of
	// a decision made in process. It is odd, so that the timed calls don't fall in step with batches.
	timedEvery int
}

// hourlyLimit keeps a key alive for an hour after one call, and allows all calls that it will get.
var hourlyLimit = limiter.Limit{Count: 1, Period: time.Hour, Burst: 500_000}

var libraryLoads = []libraryLoad{
	{name: "keys", callers: manyCallers, limit: hourlyLimit, timedEvery: 7},
	{name: "single", callers: 1, limit: hourlyLimit, timedEvery: 1},
	// The burst is what makes this limit ample. With a far higher rate, redis_rate's script would
	// round a token's interval to zero and write nothing.
	{name: "lease", callers: manyCallers, hot: true, timedEvery: 61,
		limit: limiter.Limit{Count: 1_000_000, Period: time.Second, Burst: 1_000_000_000, Lease: true}},
	{name: "lease-over", callers: manyCallers, hot: true, exceeds: true, timedEvery: 61,
		limit: limiter.Limit{Count: 10_000, Period: time.Second, Burst: 1000, Lease: true}},
	{name: "denied", callers: manyCallers, hot: true, exceeds: true, timedEvery: 61,
		limit: limiter.Limit{Count: 10, Period: time.Minute, Burst: 10}},
}

func libraryLoadNamed(name string) (libraryLoad, bool) {
	i := slices.IndexFunc(libraryLoads, func(l libraryLoad) bool { return l.name == name })
	if i < 0 {
		return libraryLoad{}, false
	}
	return libraryLoads[i], true
}

func libraryLoadNames() (names []string) {
	for _, l := range libraryLoads {
		names = append(names, l.name)
	}
	return append(names, outageLoad, memoryLoad)
}

// libraryPlan holds the flags of mode library.
type libraryPlan struct {
	loads      string // names, separated by commas
	distinct   int    // keys of the load memory
	cpuProfile string // how the names of the profiles begin; empty: there are none
}

func (p *libraryPlan) define(flags *flag.FlagSet) {
	flags.StringVar(&p.loads, "loads", strings.Join(libraryLoadNames(), ","), "which loads, by name")
	flags.IntVar(&p.distinct, "distinct", 10_000_000, "distinct keys of the load memory")
	flags.StringVar(&p.cpuProfile, "cpuprofile", "",
		"write CPU profiles of our client to `prefix`.LOAD.ROUND.pprof")
}

// checkLoadNames checks the value of -loads.
func checkLoadNames(loads string, known []string) error {
	var errs []error
	for name := range strings.SplitSeq(loads, ",") {
		if !slices.Contains(known, name) {
			errs = append(errs, fmt.Errorf("-loads: %q is none of %s", name, strings.Join(known, ", ")))
		}
	}
	return errors.Join(errs...)
}

func (p libraryPlan) validate() error {
	errs := []error{checkLoadNames(p.loads, libraryLoadNames())}
	if p.distinct < 1 {
		errs = append(errs, errors.New("-distinct must be at least 1"))
	}
	return errors.Join(errs...)
}

// has reports whether the load is to be measured.
func (p libraryPlan) has(load string) bool {
	return slices.Contains(strings.Split(p.loads, ","), load)
}

// compared returns the chosen loads that both libraries get.
func (p libraryPlan) compared() []libraryLoad {
	return slices.DeleteFunc(slices.Clone(libraryLoads), func(l libraryLoad) bool { return !p.has(l.name) })
}
