// Package stats holds what the loops have counted where other goroutines can read it, adds it up, and
// answers SLOWLOG and LATENCY. Package observe has the counters themselves.
//
// Each loop publishes once per batch, before its replies leave, under a lock of its own. A reader takes
// these locks one at a time, each for as long as it takes to copy a record, and never needs a shard.
package stats
