package main

import (
	_ "embed"
	"slices"
	"strconv"
)

// The kinds of servers, as -references and the report spell them.
const (
	cellserver  = "cellserver"
	baseline    = "baseline"
	null        = "null"
	plainRedis  = "redis"
	redisCell   = "redis-cell"
	redisLua    = "redis-lua"
	redisIncrex = "redis-increx"
	valkey      = "valkey"
)

//go:embed gcra.lua
var gcraScript string

// A contender is one server to measure.
type contender struct {
	kind string
	deployment
	policies string   // the text of its policy file; empty: it has none
	options  []string // further flags
}

// A deployment is how a server is set up. The zero value is a bare server.
type deployment struct {
	saving     saving
	noRewrites bool // no rewrite begins by itself

	user        bool // calls come from appUser
	tls         bool // for calls and for the replica
	replica     bool // on the clients' cores, and without an AOF, since it would have a disk of its own
	idleReplica bool // the replica runs only while those cores have nothing else to do
}

// advised is the deployment that the manual advises, except that every call is written.
var advised = deployment{saving: everyCall, user: true, tls: true, replica: true}

// A saving says what a server writes to its disk.
type saving int

const (
	nothing    saving = iota
	byDefault         // it has no settings for that
	longLimits        // an AOF with everysec, from which cellserver leaves out what its default does
	everyCall         // an AOF with everysec
)

// hasAOF is for the default of today's cellserver too, but not for that of a baseline.
func (c contender) hasAOF() bool {
	return c.saving >= longLimits || c.saving == byDefault && (c.kind == cellserver || c.kind == null)
}

// The restricted user. The keys of the calls match its last pattern.
const (
	appUser     = "app"
	appPassword = "only-on-loopback"
	appRules    = "on >" + appPassword + " ~api:* ~login:* ~key:* +ping"
)

// userRules returns the rules of appUser, with just the commands that the contender's calls need.
func (c contender) userRules() string {
	switch {
	case c.kind == redisLua:
		return appRules + " +evalsha +time +get +set"
	case c.policies != "":
		return appRules + " +cl.throttle +cl.check"
	}
	return appRules + " +cl.throttle"
}

// peer returns redis-cell if the module is available, or else the script that stands in for it.
func (p plan) peer() string {
	if p.cellModule != "" {
		return redisCell
	}
	return redisLua
}

// policyFile is where a server finds its policies, in its folder.
const policyFile = "policies.conf"

// argv returns the command line of a contender, without its ports.
func (p plan) argv(c contender) []string {
	shards := strconv.Itoa(p.shards)
	argv := map[string][]string{
		cellserver:  {p.cellserver, "--shards", shards},
		baseline:    {p.baseline, "--shards", shards},
		null:        {p.cellserver, "--shards", shards, "--constant-reply", "yes"},
		plainRedis:  {"redis-server"},
		redisCell:   {"redis-server", "--loadmodule", p.cellModule},
		redisLua:    {"redis-server"},
		redisIncrex: {"redis-server"},
		valkey:      {"valkey-server"},
	}[c.kind]
	add := func(wanted bool, flags ...string) {
		if wanted {
			argv = append(argv, flags...)
		}
	}
	add(c.saving >= longLimits, "--appendonly", "yes", "--appendfsync", "everysec")
	add(c.saving == longLimits && (c.kind == cellserver || c.kind == baseline), "--aof-min-ttl", "5")
	add(c.noRewrites, "--auto-aof-rewrite-percentage", "0")
	add(c.tls, tlsOptions...)
	// The link must outlast a replica that falls behind or is paused: a full resync would be measured.
	add(c.replica, "--client-output-buffer-limit", "replica 0 0 0", "--repl-timeout", "3600")
	add(c.policies != "", "--policy-file", policyFile)
	add(true, "--bind", "127.0.0.1")
	add(c.saving != byDefault, "--save", "")
	return slices.Concat(argv, c.options)
}
