// Package keycmd has Redis's commands on keys: GET and SET, DEL and RENAME, TTL and EXPIRE, DUMP and
// RESTORE, and their relatives. The CL. commands and those on whole databases are in package server.
//
// A command runs on whichever goroutine has the shards of its keys, and reads the time from their
// engines. It takes no shard, never waits, and knows nothing of the AOF or of replicas, which hear of
// its changes from the engine.
package keycmd
