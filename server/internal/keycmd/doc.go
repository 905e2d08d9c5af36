// Package keycmd has Redis's commands on keys: GET and SET, INCR, DEL and RENAME, TTL and EXPIRE,
// DUMP and RESTORE, and their relatives. The CL. commands and those on whole databases are in package
// server.
//
// A command runs on whichever goroutine has the shards of its keys, and reads the time from their
// engines. It takes no shard, never waits, and knows nothing of the AOF or of replicas, which hear of
// its changes from the engine.
//
// To these commands every key is a string. A TAT shows as its decimal digits, as redis-cell stores
// it, and its expiry is the TAT rounded up to milliseconds. values.go decides when a string that a
// client sets is a TAT, and expire.go what another expiry does to one.
package keycmd
