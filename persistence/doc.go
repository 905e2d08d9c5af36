// Package persistence keeps limits on disk, and loads them again. It knows entries (database, key, TAT
// or other string) and what changes them, but no engine; the time is an argument.
//
// # Snapshot
//
// An RDB file is a list of entries: what [RDBWriter] writes, version 10, is
//
//	"REDIS0010"
//	0xfa name value              said of the file: redis-ver, ctime, the store's clock
//	0xfe database                of the entries that follow
//	0xfc milliseconds uint64     when the next entry expires: its TAT, rounded up
//	0xf9 frequency               4 more than the next entry's eviction.Level, unless that is unknown
//	0x00 key TAT                 a string; the TAT is in decimal digits
//	0xff CRC64 uint64
//
// Integers are little endian, except within lengths. A string is a length (one to nine bytes, [appendLength]) and its bytes; a
// decimal number of up to 32 bits may be stored as one of three integers instead, and Redis compresses longer strings with LZF.
// The value is the one that redis-cell stores, so a Redis with redis-cell reads our files, and [ReadRDB] reads everything that
// Redis 6 to 8 and Valkey write. A string is a limiter key if it is a TAT and expires at that time. Any other string, such as
// the state of a limit or a counter, is written as it is, with or without an expiry. A [Sink] gets those of up to
// [MaxStringBytes] that it wants; the reader skips and counts everything else.
//
// A snapshot is taken piece by piece while the keys change. So it shows each key as it was at some moment between its beginning
// and its end, not all keys at one moment. Limits need no more than that.
//
// # Log
//
// A [Log] is what Redis 7 calls a multi-part AOF. A manifest lists the files: a base, in the format above, and increments:
//
//	appendonlydir/appendonly.aof.manifest      file appendonly.aof.1.base.rdb seq 1 type b
//	                                           file appendonly.aof.1.incr.aof seq 1 type c
//
// An increment of type i consists of commands. Redis and releases up to 1.1.0 write those: see textblock.go. We write type c,
// the compact format, which they refuse. [Rewrite.FinishLast] ends a log without one.
//
// Records are absolute, so only the last one on a key matters. That is why a [Batch] keeps no others, and why an increment that
// was begun before the base corrects a base whose entries date from different moments.
//
// # Compact increment
//
// A file is a header and blocks. The widths are in bytes, integers are little endian, and a number is an unsigned varint:
//
//	header   "CELLAOF" version "1", clock (8), CRC-32C of those bytes (4)
//	block    0xce, checksum (4), length of the records (3), clock (8), synced (8), records of up to 1 MiB
//
// A block's checksum is the CRC-32C of all that follows it, continued from the header's. The clock is the store's, and synced is
// how much of the file was already safe on disk. That distinguishes a torn tail, which was never promised to any client, from
// damage: what a later block calls safe must be sound. A block is applied as a whole or not at all.
//
// A record begins with a byte that has its kind in the lower half, and the key's eviction.Level in the upper:
//
//	1 key, TAT (8)                          4 database of the next records    7 bytes: the last word of a script's record
//	2 key, expiry in ms (8), bytes: value   5 database that is emptied        8 replication offset
//	3 key that is deleted                   6 two databases that are swapped  9 revision: lineage, term, offset, alone
//
// Bytes are a number and that many bytes. A key is one byte each for how much of its beginning and of its end are those of the
// key before it, and then the bytes between. Each block begins in database 0 and without such a key, so it can be read on its own.
//
// # Redis's logs
//
// In a log written by Redis, a string may get its expiry from a later command, and calls of redis-cell are recorded as they
// were made, to be applied as of the time in Redis's annotations. Both carry over from one file of the log to the next: see
// history. The [Applier] knows what each command does. It knows nothing of files, since the stream of a master consists of the
// same commands. Some of Redis's, such as INCR, depend on a value that may have expired by our clock: see [Shadow].
//
// Without aof-timestamp-enabled, Redis records no times. Such calls count as of the latest time at which they can
// have been made, so no caller gains a token. The load reports them. See undated.go.
//
// # When the disk fails
//
// A failed write is cut off and repeated. A failed sync is not, because the data that it should have saved may be lost even if
// the next sync succeeds. Instead the increment is abandoned, and a [Rewrite] makes a new base from memory, together with an
// increment that no manifest lists until the base is complete. Until then [Log.Err] says why, and under [Always] so does
// [Log.Commit]. Files that another program removes or changes are abandoned in the same way, as soon as the log notices.
// [Log.Persist] tells under every policy whether a start would find the changes so far.
//
// internal/sys/vfs/vfstest has the simulated disk on which this is tested.
package persistence
