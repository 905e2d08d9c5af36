// Package engine is one shard's state machine: it applies one operation at a given time and says what changed.
//
// An Engine holds the shard's sixteen databases, each a keyspace.Table from key to TAT (theoretical arrival time,
// Unix nanoseconds), and joins them to the arithmetic of package gcra. It does no I/O, starts no goroutine, takes no
// lock and reads no clock: the shard's owner (package shard ensures that there is one at a time) tells it the time
// with Advance and then calls it. The server loads files into the same object from which it serves.
//
// # Strings
//
// A key that holds anything but a TAT is in a second table of its database, which is made when it is
// first needed: plain strings, and the states of sliding counters, logs and permits, whose arithmetic
// is in package limitstate. Value and StoreString show both tables as one. Methods that take or
// return a TAT see only the TATs.
//
// # Time
//
// The engine's clock is the latest time given to Advance. Another event loop, whose pass began some microseconds
// earlier, may borrow the shard, so Advance ignores earlier times: within a shard time never steps back.
//
// # Expiry
//
// A key whose TAT has passed has a full bucket, and so has a missing key. So a key expires at its TAT: every operation
// treats it as missing from then on, and Sweep frees its memory. Only Len counts dead keys that are not swept yet, as
// Redis's DBSIZE does. A string has an expiry in milliseconds, or none, and is swept in the same way.
//
// # Change
//
// State changes only by the effects "key has this value", "key is gone", "database is empty" and "two databases have changed
// places". Store, Delete, Flush and Swap are those effects themselves, Evict is a few of the second kind, and Throttle and its kin end
// in one of the first two for each key, or in none; refused calls and reads change nothing. Every effect is told to the sinks that are attached (type
// Effects): the log, the counts of watched keys, and whatever else wants to follow the shard. A caller that makes a change has
// nothing else to notify or remember. One sink can do without short-lived state: see SkipShortLived.
//
// # Memory
//
// A caller with a limit compares UsedBytes with it between operations and calls Pack, and then Evict, while it is above: a few steps in
// a pass, since each takes some 50 µs. Sweep then gives the system what is free. Between two passes UsedBytes can grow only by what
// their new keys need, and by the rebuild of the segments that those fill. Evict spares permits and assignments, so a caller that has any must refuse
// new keys once SparedBytes is above the limit. It also spares open tickets, which EvictTickets removes: call that in
// place of Evict while TicketsGoFirst says so.
//
// Under KeepLongLimits, Evict spares every key but those that a limit of up to ShortLife has written (level.go). The
// caller then bounds SparedBytes: while it has a Shortage, it runs the calls that may need room under an UndoLog. The keys
// of assigned callers are the last to be refused (assigned.go).
//
// # Rankings
//
// The ranking of refusals (top.go) includes the calls of blocked and banned callers, and those that a
// shadow limit would have refused. For a reservation, the ranking by tokens counts the estimate and
// any cost above it, and subtracts no refund.
//
// # The order of eviction
//
// The server packs its tables from 99% of maxmemory on, and evicts or refuses only after that. Package
// internal/eviction says which keys go. Decisions, probes, writes, GET, MGET and TOUCH count as uses.
// CL.INSPECT, TTL, EXISTS and SCAN do not, nor does a GET under CLIENT NO-TOUCH.
//
// Tickets are evicted only beyond their quarter, except that the random order takes settled ones too. Of
// open and settled tickets, those that take more memory go. A ticket has the level of its callers' most
// spent limit, and stays if most tickets have a lower one. The others are chosen by samples, so this
// order is not exact:
//
//  1. Open tickets that were neither opened nor renewed in the last ten minutes.
//  2. The open tickets of the policy that has most of them.
//  3. Among those, or among settled ones, the tickets of an organisation or caller that has most of them.
//  4. Among those, the oldest open tickets, or the settled tickets that expire soonest.
package engine
