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
// A server that saves has its directory locked (lock.go). If it cannot open the default AOF, it goes on
// with one that is failing, and that tries again as after any other fault of the disk.
//
// Such a server also keeps a copy of its policies in force there (policies.go).
//
// The shards append to the AOF themselves, and package server holds replies back until it is safe.
//
// # Choosing a file
//
// A server that saves anything loads the file that includes the other, and refuses to start if neither does
// (choice.go). Each snapshot has a mark that says how it relates to the AOF (newest.go), and a receipt beside
// the AOF says which snapshot belongs to it (receipt.go). So copying the directory or changing the times of
// files makes no difference. An AOF without keys gives way to any snapshot.
//
// Earlier releases and Redis write no receipt, so a start goes by the mark if the receipt is missing or older
// than the snapshot. Redis writes no mark either. Its AOF counts as newer if it has had each of the snapshot's
// values (replay.go), and otherwise appendonly decides.
//
// Under appendonly no, a loaded AOF stays as it is, and later snapshots are marked as going on from it.
//
// A server that starts in a full or read-only directory goes on as after any fault of the disk. A node of a cluster
// exits instead, and so does a server with an explicit appendonly yes that cannot open its AOF.
//
// Where a server goes on without a file that may have other keys, it keeps a snapshot by a hard link, and an
// AOF by renaming its manifest (unloaded.go). A newer file under another name than the configured one only
// gets a warning, since it may be another server's.
//
// A load reads a whole RDB file first and then stores its keys, which takes about as long again. The
// progress in the log and in INFO persistence stands still meanwhile.
//
// # Writes
//
// Up to 512 calls share a write, and under always an fsync.
//
// Under everysec, calls do not wait for each second's fsync. They do wait for a write that the kernel
// delays, and for one fsync at the start of a rewrite. On Linux, the server hands its files to the disk
// in small pieces as they grow, and then drops those pieces from the page cache.
//
// While writes fail under everysec or no, the server buffers up to 16 MB of changes, and retries every
// few seconds. Beyond that, after a failed fsync, or when another program has changed a file, it
// rewrites the AOF from memory, and retries that at least once a minute. It notices an outside change
// within five seconds. A file that reaches a limit on file size causes a rewrite too, unless
// auto-aof-rewrite-percentage is 0. A failed snapshot is retried every five seconds.
//
// # Rewrites
//
// A rewrite is due when the increments have three quarters of their allowance (allowance.go), and a stop
// ends with one (closelog.go). If auto-aof-rewrite-percentage or auto-aof-rewrite-min-size is set, only the
// disk's room limits the allowance, and a rewrite is also due when the AOF has grown by that percentage of
// its base, since the last rewrite or the start. docs/dev/decisions/0033-rare-rewrites.md says why.
//
// While keys change, a snapshot slows itself to about 600,000 keys a second. A rewrite copies about 200,000,
// or as many as it takes to end within the allowance. One goroutine writes the base, so enough busy shards
// can still outrun it. The AOF's first rewrite always runs at full speed.
//
// # Skipped calls
//
// Package engine decides which calls are skipped, in skip.go. Only calls that take tokens are, and never a
// reservation or a settlement, so a limit is never stricter after a crash. WAITAOF does not prevent it. A replica writes
// every call. A shutdown, or lowering aof-min-ttl, writes the keys with skipped calls, and blocks calls meanwhile.
//
// A rewrite cannot tell a bucket from a ban, a long window or a number that was SET. So each shard
// keeps fingerprints of about the last 130,000 skipped states, in 512 KiB, and a rewrite leaves out
// only those states.
package storage
