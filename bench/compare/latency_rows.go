package main

// bytesTarget is the most that aof-min-ttl may leave of the bytes that the mix appends.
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

	{name: "mix-bare", form: "mix"},
	{name: "mix", form: "mix", setUp: rewriting(shippedMinTTL, false), beside: "mix-bare", target: 2, bytesBeside: "mix-0"},
	{name: "mix-0", form: "mix", setUp: rewriting(0, false), beside: "mix-bare"},
	{name: "mix-between", form: "mix", beside: "mix-bare",
		setUp: deployment{aof: everySecond, minTTL: shippedMinTTL, noRewrites: true, user: true, tls: true}},
	{name: "mix-replica", form: "mix", setUp: rewriting(shippedMinTTL, true), beside: "mix-bare"},
	{name: "written", form: "plain", setUp: rewriting(shippedMinTTL, false), beside: "bare"},
	{name: "check-bare", form: "check"},
	{name: "check", form: "check", setUp: rewriting(shippedMinTTL, false), beside: "check-bare"},
}

// rewriting returns a deployment with a user, TLS, and an AOF that is rewritten in each round.
func rewriting(minTTL int, replica bool) deployment {
	return deployment{aof: everySecond, minTTL: minTTL, rewritesEachRound: true, user: true, tls: true, replica: replica}
}

// deployment returns how the row's server is set up. deployed is what -without has left of advised.
func (r steadyRow) deployment(deployed deployment) deployment {
	if r.setUp == advised {
		return deployed
	}
	return r.setUp
}
