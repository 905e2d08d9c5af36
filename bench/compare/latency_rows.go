package main

// bytesTarget is the most that aof-slack-percent may leave of the bytes that CL.CHECK appends.
const bytesTarget = 0.1

// A steadyRow is a server and its calls in the part steady of mode latency.
type steadyRow struct {
	name  string
	form  string // of loadgen.Forms
	setUp deployment

	beside      string  // the row to which its p99 is compared; empty: none
	target      float64 // for that ratio; 0: none
	bytesBeside string  // the row to which its bytes are compared; empty: none
}

var steadyRows = []steadyRow{
	{name: "bare", form: "plain", beside: "floor"},
	{name: "floor", form: "plain", setUp: deployment{aof: whenever, noRewrites: true}},
	{name: "everysec", form: "plain", setUp: deployment{aof: everySecond, noRewrites: true}, beside: "floor"},
	{name: "rewrites", form: "plain", setUp: deployment{aof: everySecond}, beside: "floor", target: 2},
	{name: "deployed", form: "plain", setUp: advised, beside: "floor"},

	{name: "check-bare", form: "check"},
	{name: "check", form: "check", setUp: secured(shipped, false), beside: "check-bare", target: 1.5, bytesBeside: "check-0"},
	{name: "check-no-aof", form: "check", setUp: deployment{user: true, tls: true}, beside: "check-bare"},
	{name: "check-rewrite", form: "check", setUp: secured(shipped, true), beside: "check-bare"},
	{name: "check-0", form: "check", setUp: secured(onlyMinTTL, false), beside: "check-bare"},
	{name: "throttle-bare", form: "short-lived"},
	{name: "throttle", form: "short-lived", setUp: secured(shipped, false), beside: "throttle-bare"},
	{name: "written", form: "plain", setUp: secured(shipped, false), beside: "bare"},
}

// secured returns a deployment with a user, TLS and an AOF.
func secured(skipping string, rewritesEachRound bool) deployment {
	return deployment{aof: everySecond, skipping: skipping, rewritesEachRound: rewritesEachRound, user: true, tls: true}
}

// deployment returns how the row's server is set up. deployed is what -without has left of advised.
func (r steadyRow) deployment(deployed deployment) deployment {
	if r.setUp == advised {
		return deployed
	}
	return r.setUp
}
