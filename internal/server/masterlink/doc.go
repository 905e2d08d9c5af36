// Package masterlink is a replica's link to its master. One goroutine connects, loads a full resync if
// it has to, applies the stream and acknowledges it, and connects again after an error. Package
// replication has the protocol. A master that is given by name is followed to its new address.
//
// It changes keys and the stream only within [Options.InStep], which fails once the server follows
// another master or none. So whatever a master has sent is applied as a whole or not at all, and the
// server alone decides its role.
//
// # A master's address
//
// The replica resolves its master's name again every two seconds while it cannot connect, and while the
// master is silent. It does not leave a master that keeps sending, even if the name now leads
// elsewhere.
//
// # Full resyncs
//
// A replica that crashes during the AOF rewrite after a full resync restarts with its old keys, unless
// it had dropped them, and requests another full resync. After each failed full resync, a replica waits
// twice as long as before, up to a minute.
//
// A snapshot copies the keys piece by piece while they change. If an INCR, an APPEND or the like
// arrived during a replica's snapshot, the replica cannot tell whether the snapshot has that change. It
// therefore does not resume from that snapshot, but takes a full resync.
//
// # A master that has lost data
//
// Outside a cluster, a replica that saves its keys and has any guards them against a full resync (guard.go).
// It tells its master their origin and their place in the stream, in a [replication.Claim].
//
// If the master's keys have another origin, the master has started without data since, and refuses the
// resync. The replica then holds out, and asks again each second. It stores nothing about that, since the
// origins on both disks give the same answer after any restart. It gives in after an operator's REPLICAOF,
// or once its last key has expired. If the keys came from that master's address, the master refuses calls meanwhile.
//
// A Redis or an earlier release records no origin, so the replica holds out against one only if its copy is
// empty. It then stops asking, until it gets REPLICAOF or restarts.
//
// Before any other full resync, the replica sets its keys aside in a file, unless the master is known to have
// all their changes.
//
// # A Redis as the master
//
// Keys in a database that this server lacks are skipped. If MOVE, COPY or SWAPDB later brings them into
// a lower database, the replica fetches them by a full resync, at most once a minute. Its own replicas
// get NOMASTERLINK until then. A replica that has skipped anything reports the priority 0, so that
// Sentinel does not promote it.
//
// The replica deletes a string that grows too long, or that may have been changed by BITFIELD, by
// BITOP, by a HyperLogLog command, or by a script that the master replicates as text.
//
// A counter can expire here while the master still increments it. So the replica keeps a second copy of
// each string with an expiry, until the master deletes the string. A copy takes about 100 bytes plus
// the key and the value, and maxmemory does not count it. A snapshot lacks these copies, and strings
// that came from a cellserver may have none. If a key without a copy expires here first, an INCR can
// recreate it without an expiry, until the master deletes it.
//
// # Clocks
//
// A cellserver master sends its time, and a Redis master does not. The replica keeps its clock from
// falling behind that time, and continues from there when it is promoted. INFO replication shows the
// difference between the machines' clocks as master_clock_skew_ms. In a cluster, a full resync also
// sets a clock back that is ahead: see clock.go.
package masterlink
