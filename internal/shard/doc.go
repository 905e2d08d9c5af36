// Package shard cuts the keyspace into parts, each used by one goroutine at a time, and moves data in and out of them: changes
// to the log, pieces into snapshots, and whole keyspaces in from files.
//
// A [Set] is the keyspace, cut into shards by the top bits of a key's hash, which are the same for all keys with the same hash
// slot. A [Shard] has an engine, which only one goroutine may use at a time. The package knows engines and the log, but neither
// commands nor connections.
//
// # Owners, borrowers, takers
//
// Each shard has an owner, an event loop that does its periodic work. Every loop decides on the keys of any shard, and takes
// that shard's Lock for just that time, as the owner does for its own work. While the owner waits for input it releases the
// shard, which says that the loop stands still:
//
//   - A borrower does the periodic work of an idle owner, with the lock too. Borrow returns false at once if the owner runs.
//   - A taker of all shards has stopped all loops, and so needs no lock. An owner calls Exclusively, and the others step aside
//     between two batches. A goroutine that owns no shard calls ExclusivelyAll. That is how a replica applies what its master
//     sends.
//
// A program in which no owner touches another's shard without borrowing or taking it needs no locks. ownership.go describes the
// protocol, and proves that a shard never has two writers and that no goroutine waits for ever.
//
// # Data on the move
//
// A shard's changes collect in its journal until its user hands them over to the log (KeepIn, HandOver). A snapshot is written
// in pieces, each encoded between two batches of the shard's owner (WritePieces). At a start, the data on disk goes into a
// [Load], which serves no clients yet; once it is complete, each shard takes over its part. The keys that a master sends to a new
// replica go into a Load as well. The old ones are served until they are all replaced in one step (Adopt).
// A Load stages the entries of an RDB file, and stores them when it has read them all (staged.go).
package shard
