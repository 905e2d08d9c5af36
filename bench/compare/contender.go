package main

import (
	_ "embed"
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// Policies of the append-only file, as the report names them.
const (
	whenever    = "no" // appendfsync no: the kernel decides
	everySecond = "everysec"
	always      = "always"
)

// Names of the contenders, as -references and the report spell them.
const (
	cellserver = "cellserver"
	null       = "null"
	redisCell  = "redis-cell"
	redisLua   = "redis-lua"
	earlier    = "baseline" // the cellserver binary of -baseline
)

// contender is one server to measure: how it is started, and the script that it runs, if any.
type contender struct {
	name   string
	argv   []string // without the port, which is chosen at the start
	script string   // Lua; empty: the server knows CL.THROTTLE itself
	log    string   // policy of its append-only file, as the report names it; empty: it has none

	scriptKeys int  // number of keys that the script takes; 0: one
	replicated bool // it has a replica
	clustered  bool // it is a node of a cluster, and gets all slots
	constant   bool // it gives the same reply to all calls

	user bool // calls come from appUser
	tls  bool // calls and the replica use TLS

	rewritesEachRound bool // see deployment

	replicaArgv []string // nil: its replica is started like itself
	idleReplica bool     // its replica runs only while the clients' core has nothing else to do

	work loadgen.Workload // in the modes that use package loadgen

	// portVariable, if set, gives the port in place of --port, and env is then all the rest of the environment.
	portVariable string
	env          []string
}

//go:embed gcra.lua
var gcraScript string

// limit is what a call asks for.
type limit struct {
	maxBurst, count, periodSeconds, quantity int
}

func (l limit) words() (words []string) {
	for _, n := range []int{l.maxBurst, l.count, l.periodSeconds, l.quantity} {
		words = append(words, strconv.Itoa(n))
	}
	return words
}

// usualLimit is the limit in redis-cell's own example, give or take a burst.
var usualLimit = limit{maxBurst: 100, count: 1000, periodSeconds: 60, quantity: 1}

// request returns the call on key. sha names the contender's script in the server, if it has one.
func (c contender) request(sha, key string, l limit) []string {
	words := []string{"cl.throttle", key}
	if c.script != "" {
		n := max(1, c.scriptKeys)
		words = append([]string{"evalsha", sha, strconv.Itoa(n)}, slices.Repeat([]string{key}, n)...)
	}
	return append(words, l.words()...)
}

// stored returns the number that the contender stores for a TAT: Unix nanoseconds like redis-cell, or microseconds if it is the
// script.
func (c contender) stored(tat time.Time) int64 {
	if c.script != "" {
		return tat.UnixMicro()
	}
	return tat.UnixNano()
}
