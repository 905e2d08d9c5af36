package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// Names of the services, as the report spells them.
const (
	ourGate   = "cellgate"
	theirGate = "ratelimit" // envoyproxy/ratelimit
)

// floodLoad is a load with the store stopped, as outageLoad is.
const floodLoad = "flood"

// Sizes of the rule files of the loads exact and wildcard.
const (
	manyRules = 10_000
	fewRules  = 10
)

// A gateLoad is a load of calls that are all allowed, made as fast as they are answered.
type gateLoad struct {
	name        string
	descriptors int // in a call
	// route is the format of the value of rule number i. If it is set, cellgate with manyRules is
	// compared to cellgate with fewRules, and otherwise to envoyproxy/ratelimit.
	route string
}

var gateLoads = []gateLoad{
	{name: "one", descriptors: 1},
	{name: "three", descriptors: 3},
	{name: "exact", descriptors: 1, route: "/service%05d/items"},
	{name: "wildcard", descriptors: 1, route: "/service%05d/*"},
}

func gateLoadNames() (names []string) {
	for _, l := range gateLoads {
		names = append(names, l.name)
	}
	return append(names, outageLoad, floodLoad)
}

// A gateSetup is a service with its rules.
type gateSetup struct {
	service string
	routes  int // number of rules for routes
}

func (s gateSetup) String() string {
	if s.routes == 0 {
		return s.service
	}
	return fmt.Sprintf("%s, %d rules", s.service, s.routes)
}

// gateKeys are the keys of the first, second and third descriptor of a call.
var gateKeys = []string{"user", "session", "address"}

// The key limitedKey allows limitedCount calls. No other limit is ever reached.
const (
	limitedKey   = "login"
	limitedCount = 100
)

// rules returns the rule file of a load.
func (l gateLoad) rules(routes int) string {
	const ample = "rate_limit: {unit: year, requests_per_unit: 1000000000}"
	var text strings.Builder
	text.WriteString("domain: api\ndescriptors:\n")
	for i := range routes {
		fmt.Fprintf(&text, "- {key: route, value: %q, descriptors: [{key: user, %s}]}\n", fmt.Sprintf(l.route, i), ample)
	}
	if routes == 0 {
		for _, key := range gateKeys {
			fmt.Fprintf(&text, "- {key: %s, %s}\n", key, ample)
		}
		fmt.Fprintf(&text, "- {key: %s, rate_limit: {unit: year, requests_per_unit: %d}}\n", limitedKey, limitedCount)
	}
	return text.String()
}

// gatePlan holds the flags of mode cellgate.
type gatePlan struct {
	loads        string // names, separated by commas
	binary       string // of cellgate; empty: build it
	reference    string // binary of envoyproxy/ratelimit; empty: it is left out
	storeTimeout time.Duration
	distinct     int    // keys of the load flood
	cpuProfile   string // how the names of the profiles begin; empty: there are none
}

func (p *gatePlan) define(flags *flag.FlagSet) {
	p.reference = os.Getenv("CELLSERVER_RATELIMIT")
	flags.StringVar(&p.loads, "loads", strings.Join(gateLoadNames(), ","), "which loads, by name")
	flags.StringVar(&p.binary, "cellgate", "", "cellgate binary (default: build ./cmd/cellgate)")
	flags.DurationVar(&p.storeTimeout, "store-timeout", 0, "cellgate's --store-timeout (default: its own)")
	flags.IntVar(&p.distinct, "distinct", 3_000_000, "distinct keys of the load flood")
	flags.StringVar(&p.cpuProfile, "cpuprofile", "", "write CPU profiles of cellgate to `prefix`.LOAD.ROUND.pprof")
}

func (p gatePlan) validate() error {
	errs := []error{checkLoadNames(p.loads, gateLoadNames())}
	if p.storeTimeout < 0 {
		errs = append(errs, errors.New("-store-timeout must not be negative"))
	}
	if p.distinct < 1 {
		errs = append(errs, errors.New("-distinct must be at least 1"))
	}
	return errors.Join(errs...)
}

// has reports whether the load is to be measured.
func (p gatePlan) has(load string) bool {
	return slices.Contains(strings.Split(p.loads, ","), load)
}

// setups returns what a load is measured on: the subject, and then its baseline if there is one.
func (p gatePlan) setups(l gateLoad) []gateSetup {
	switch {
	case l.route != "":
		return []gateSetup{{ourGate, manyRules}, {ourGate, fewRules}}
	case p.reference != "":
		return []gateSetup{{service: ourGate}, {service: theirGate}}
	}
	return []gateSetup{{service: ourGate}}
}
