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
//
// # Strings and TATs
//
// An integer of at least 10^18 can be a TAT. These are the rules for such a value:
//
//   - SET with a future time, and with no expiry or one within a second of that time, stores a TAT.
//     With any other expiry, it stores a plain string.
//   - SET with a past time and no expiry deletes a TAT, since that bucket is full. Any other key
//     becomes a plain string.
//   - EXPIRE on a TAT for a later time answers 1 and changes nothing. For a time over a second earlier,
//     it makes a plain string, as PERSIST does.
//   - INCR, APPEND and the like work on a TAT's digits, and keep its expiry.
//   - A plain string becomes a TAT whenever a write leaves it with a future time within a second of its
//     expiry. A bucket or window reads any such integer as its TAT.
//
// Under limits-only, RESTORE and MIGRATE therefore fail if two clocks differ by over a second. Some
// EXPIREAT commands of redis-dump-go fail too, since it rounds to seconds, but its SET has already
// given the key the right expiry.
package keycmd
