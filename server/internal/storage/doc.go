// Package storage decides when the keyspace is written to disk, and loads it after a start: snapshots
// and their save points, opening, rewriting and closing the AOF. Package persistence has the formats.
//
// Snapshots and AOF rewrites run on goroutines of their own, which have each shard encode a piece at a
// time between two passes of its loop. A load fills engines apart from the shards, which adopt them
// when they are complete.
//
// A start chooses between the AOF and the snapshot (newest.go). If the other may have data that the
// server lacks, it says so and keeps that file (unloaded.go).
//
// The shards append to the AOF themselves, and package server holds replies back until it is safe.
package storage
