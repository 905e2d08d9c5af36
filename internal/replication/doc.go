// Package replication has what masters and replicas agree on: the stream of changes, how much of it is kept, and who may continue
// where. It speaks the protocol that Redis uses between its servers, so both ends may be a Redis, a Valkey or a cellserver. It does no
// networking.
//
// # The stream
//
// A master sends its changes to all replicas as one stream of commands, in the form that the log has too: SET key value [PXAT
// milliseconds], and DEL key. They are absolute, so a replica decides nothing again, and a command that it executes twice does no
// harm. PING, which may carry the master's clock, and REPLCONF GETACK travel in the stream as well.
//
// A key that dies needs no DEL, unless a replica is a Redis: that keeps dead keys in memory until its master deletes them. For such a
// replica the shards also tell of the dead keys that they forget.
//
// Every byte of the stream has a number, its offset. A replica says how far it has got by the number of bytes that it has
// received, and it passes them on unchanged, so the numbers agree on all servers that follow the same master, however indirectly.
//
// # Histories
//
// An id of 40 hexadecimal digits names the history that a stream tells. A replica that has lost its connection asks to go on
// after its last byte in that history (PSYNC id offset). It may if the id is right and the [Stream] still has the bytes in its
// backlog. Otherwise it needs a full copy of the keys first.
//
// When a replica becomes the master, a new history begins. The old id remains valid for everything before that moment, so the
// other replicas of the old master can go on with the new one.
//
// # Under sync-replicas
//
// A call that is over its limit is refused at once, without waiting for the replicas. So a caller can be refused because of an
// earlier call that the replicas do not have yet, and that a failover then loses.
//
// A restarted master compares the offset in its files with that of each replica, and refuses writes if a replica is ahead. That
// check misses a replica that connects only after enough others have, that has itself restarted from its AOF, or whose last
// master was a Redis. It also says nothing if the master has loaded another master's files. It can raise a false alarm too,
// because pings raise the offset just as calls do.
//
// # Several shards, one stream
//
// Each shard collects its changes in a [Feed], which puts them into the stream whenever the shard's user is done. The changes to
// a key stay in order, since one goroutine at a time uses its shard. Those to different shards need no order, except within a
// step over several shards: their feeds are joined for that time, and the step arrives as one transaction.
//
// # A replica's connection
//
// A [Link] is a replica's end of the connection to its master. It introduces the replica, asks for the stream, reads the copy of the
// keys in either of its two forms, and cuts the stream into commands, together with their exact bytes.
package replication
