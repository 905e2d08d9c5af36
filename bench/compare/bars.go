package main

import "slices"

// bar is the most CPU time a request may cost cellserver, as a ratio to a reference under the same load.
type bar struct {
	reference string
	load      load
	cpuRatio  float64
}

// bars apply to one shard and long-lived keys. They are set against Redis 8.8.
var bars = []bar{
	{redisCell, load{depth: 1, clients: 50}, 0.68},
	{redisCell, load{depth: 16, clients: 50}, 0.15},
	{redisCell, load{depth: 128, clients: 50}, 0.055},
}

// barsFor returns the bars that apply to a run.
func barsFor(shards int, workload string, references []string) []bar {
	if shards != 1 || workload != longLived || !slices.Contains(references, redisCell) {
		return nil
	}
	return bars
}
