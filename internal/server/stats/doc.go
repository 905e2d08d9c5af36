// Package stats holds what the loops and the shards have counted where other goroutines can read it, adds it up, and
// answers SLOWLOG and LATENCY. Package observe has the counters themselves.
//
// Each loop publishes once per batch, before its replies leave, under a lock of its own. Whoever has used a shard
// publishes its figures in the same way. A reader takes these locks one at a time, each for as long as it takes to
// copy a record, and never needs a shard.
package stats
