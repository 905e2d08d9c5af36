// Package server serves the keyspace to Redis clients. It has the event loops, the connections and the
// commands that share their state, and it decides the order in which things happen. What needs
// neither a loop nor a connection is in the packages in the subfolders, none of which imports this
// one. Each of them owns its state and declares what it needs, which server_wiring.go supplies.
// What a limiter answers, how keys are kept and how files are written is decided further below.
//
// The rest stays in one package, because any interface through it would have to include most of a loop.
// The first word of a file's name is its subject.
//
// docs/dev/glossary.md explains this package's own words, such as bustle and parting.
//
// # Loops and shards
//
// The keyspace is cut into shards by the top bits of a key's hash. Each shard has one [loop], which runs on one thread,
// looks after that shard, owns some of the connections, and works in passes:
//
//	deliver messages -> read every ready connection once -> parse -> execute -> write replies -> sweep -> wait
//
// A pass gives every connection one short turn, first come, first served. Connections whose commands take long share a part of each
// pass (loop_turns.go). A command that may be a lot of work and need not be atomic, such as KEYS, is done in steps of a fraction of a
// millisecond, one per turn (loop_task.go), and what a closed connection leaves behind is cleared away in pieces (loop_chores.go). So no client
// waits long because of what another one asks for.
//
// A pass handles its calls in batches of up to 128. Parsing all of them before the first is executed lets the memory accesses of
// their keys overlap; writing after the last one sends all replies to a connection with one system call.
//
// # One writer
//
// Only one goroutine uses a shard at any moment; package shard has the rules. A loop decides all calls of its own connections. It
// sorts a batch by shard, and locks one shard at a time, only to decide. It reads, parses, formats the usual replies and writes
// without a lock, so loops seldom meet. A connection's calls on one shard are executed in order, and all are answered in order.
//
// So a shard's figures, hooks and eviction state are not its loop's: they are in its partition (package partition), which goes
// with the shard's lock. Package maxmemory makes room in the partitions, and says what a full server has no room for (mem_undo.go).
//
// A call with keys in several shards (DEL of many keys, RENAME) ties those, and its batch locks them together, which is how it stays
// as atomic as in Redis (call_tied.go). A command on the whole keyspace (DBSIZE) takes all shards and runs as one step
// (loop.exclusively).
//
// EXEC is one step over the shards of its commands and of the watched keys. A script is one step over all shards, because the keys it
// uses are known only while it runs. It runs on the loop of the client that called it, and may share its step with the
// other scripts of a batch (call_scripts.go). Once it has run for busy-reply-threshold, that
// loop serves its connections whenever the script yields, and the others serve theirs while they wait for their shards; nearly every
// command is answered BUSY then (loop_busy.go). What a loop knows about the command it interrupts is its [execution], which it puts
// aside for that time.
//
// # From input to reply
//
// A command is looked up and then has to pass the gates: one list of everything that can stop a command, in Redis's order (call_gates.go).
// The list is the same for commands from connections, transactions and scripts. While every gate is open for a connection, its
// calls on limits in their usual forms skip all this and go straight from the input into the batch (loop.addShortCalls).
//
// A command runs in a [session], which has the database and the version of the protocol: that of the connection, or that of a script.
//
// A batch ends in loop.finish (call_execute.go). By then all its calls have been applied. It first makes their effects as safe in the log as
// appendfsync asks for, and only then writes the replies.
//
// # Policies
//
// Package policycmd answers CL.CHECK and the other commands on policies, and cmd_policies.go connects
// it to batches. Their key is an identity, which stands for all keys that package policy derives from
// it. Those have one hash tag, so such a command runs on one shard like any other.
//
// # Time
//
// A loop reads the store's clock once per pass. The clock is the wall time at the start plus the monotonic time since, so setting
// the machine's clock changes no decision.
//
// A loop wakes up ten times a second even if no client calls, because some work depends only on time: keys expire, clients time
// out. After two seconds without any work it rests until something happens. Another goroutine then tends its shard, and all
// other periodic work waits until something can be due: see loop_rest.go.
//
// # Following a master
//
// A replica has one goroutine that follows its master, and no loop takes part. It applies what has come at once as one step over all
// shards, as the taker of package shard, and passes the exact bytes on to the replicas of its own. Clients are answered in between.
// When the server needs a copy of all keys, they are loaded beside the old ones, which are served until the new ones replace them in
// one step. REPLICAOF changes the server's part in such a step too: see repl_role.go and package masterlink.
//
// # Transports
//
// Package netio accepts connections, moves their bytes and tells the loops which of them are ready: on Linux with epoll and raw system
// calls, elsewhere with goroutines that serve one connection each. This package sees a transport and a poller and does not know
// which kind they are.
//
// # Messages and pauses
//
// Published messages and the feed of MONITOR reach a loop through its inbox, and the loop pushes them to its connections: see
// pubsub_publish.go, pubsub_monitor.go and conn_output.go. CLIENT PAUSE makes connections wait, never loops: see conn_pause.go.
//
// # Counters
//
// Each loop counts for itself and publishes its counters once per batch, before the replies leave. Whoever has used a shard
// publishes that shard's figures. INFO adds all this up, without stopping a loop: see stats.go and package stats. Package
// observe explains what is counted.
//
// # Limits
//
// Many clients send a whole pipeline before they read the first reply, so a client that does not read is still served, and its
// replies are kept. When they exceed its share of the memory for such output, the server stops reading from it until it reads
// again. Almost nothing is kept for a client that has yet to authenticate (conn_unsent.go). A subscriber or monitor that falls too
// far behind is disconnected. So is any client whose unprocessed input or unread output passes the limits in the configuration,
// and so are the clients that use the most memory if all clients together use too much (mem_clients.go). A protocol error is answered
// in Redis's words and ends the connection.
//
// # Shutdown
//
// Package lifecycle decides the order of these steps. After SIGTERM, a node with cluster-nodes first waits
// until the cluster can do without it.
//
//  1. The skipped calls go to the AOF. If there are save points and no complete AOF, a snapshot is taken.
//     Calls wait. If this fails, the server keeps running, unless another server has its keys.
//  2. In a cluster, a master hands its slots to a replica, within 2 s. Calls wait.
//  3. The leader hands its role to another node, within 4 s.
//  4. Meanwhile the old master answers MOVED, for up to 3 s, until no call has come for 1 s, or for 0.1
//     s without clients.
//  5. The server stops accepting, answers the calls that have arrived, and closes its side of each
//     connection. It waits up to 1 s, until each client has closed too or has been silent for 0.25 s.
//  6. A master waits up to shutdown-timeout for its replicas to confirm the last changes.
//  7. The calls that were decided since step 1 are saved. If there are save points, a last snapshot is taken.
//
// # Memory of connections
//
// An idle client counts as 2 KiB. With TLS it counts as about 14 KiB, and as up to 50 KiB after a long
// pipeline. Other systems than Linux add 24 KiB and a reply buffer. A TLS handshake counts as 48 KiB,
// and has 10 seconds. A relayed connection counts as 24 KiB, or 80 KiB with TLS.
//
// One client may fill a third of the space that is still free for unread replies, and CLIENT LIST then
// shows events=w. Until Go collects them, such replies can grow the process by twice their size. A
// client that has not authenticated may leave 8 KiB unread, for two seconds.
//
// # A node at maxclients
//
// Clients cannot lock the other nodes out of a node. The connections over which nodes vote and renew
// leases do not count towards maxclients. The connections for replication and MIGRATE do count.
//
// Nodes and clients connect to the same port, so a node at maxclients must first see who has connected.
// A client therefore gets ERR max number of clients reached only at its first command after AUTH, or
// after one second.
//
// A node also sets aside up to 512 file descriptors for its connections to other nodes. Under a small
// ulimit -n, it lowers maxclients to make room for them.
package server
