// Command compare measures cellserver and its peers side by side, in one run on one machine. It makes the
// figures of docs/performance.md, and prints them as Markdown.
//
//	go run ./bench/compare               # CPU time of CL.THROTTLE
//	go run ./bench/compare shapes        # the same in transactions and scripts, and on new connections; other traffic
//	go run ./bench/compare deployed      # what a user, TLS, a replica and the AOF add to that
//	go run ./bench/compare shards        # several shards beside separate servers, and peers with I/O threads
//	go run ./bench/compare latency       # latency against offered load, for the plot
//	go run ./bench/compare steady        # latency of each kind of call at one rate
//	go run ./bench/compare sustained     # ten minutes with the defaults: one server, three nodes, a busy disk
//	go run ./bench/compare policies      # CPU time of CL.CHECK and its kin; memory of plans and tickets
//	go run ./bench/compare changes       # CPU time of CL.CHECK with many plans, and after an edit of the file
//	go run ./bench/compare algorithms    # CPU time and memory of each algorithm
//	go run ./bench/compare growth        # each command beside 10 and 100 times the tickets, callers or places
//	go run ./bench/compare flood         # new names at maxmemory: CPU time, and another caller's longest wait
//	go run ./bench/compare startup       # the time to start from an RDB file and from an AOF
//	go run ./bench/compare crash         # the same after kill -9 at the worst moment
//	go run ./bench/compare relay         # standalone-port, and its relay beside HAProxy
//	go run ./bench/compare library       # the time of a decision through each library and middleware, beside its peer
//	go run ./bench/compare cellgate      # cellgate beside envoyproxy/ratelimit
//	go run ./bench/compare release       # the libraries and cellgate beside those of an earlier release
//	go run ./bench/compare replay        # cellserver replay beside awk, sort and uniq
//
// Each mode takes some minutes, and lists its flags with -h. The command needs Linux, two cores, taskset,
// chrt and redis-server, of which it takes the first in PATH. Each server has its own folder below -dir,
// which should be on a real disk. Only a server with its default settings has save points.
//
// # The servers
//
//	cellserver   ours, built from ./cmd/cellserver unless -cellserver names a binary
//	baseline     the earlier cellserver binary that -baseline names
//	null         cellserver with --constant-reply yes, which parses, looks nothing up and replies a constant.
//	             It is the floor: what is left between it and cellserver is the decision and the table.
//	redis-cell   redis-server with the module that REDIS_CELL_SO names
//	redis-lua    redis-server and gcra.lua by EVALSHA, which stands in for redis-cell without that variable
//	redis-increx redis-server 8.8 or later, which counts a fixed window by INCREX
//	redis        redis-server alone
//
// # Rounds and ratios
//
// Every mode fills tables. A row of a table is a kind of call on a server, and has one turn in each round.
// The servers are pinned to one core, and the clients to another. A ratio is computed within a round, from
// turns that were seconds apart. The report shows the median over the rounds, and the range. If the range
// is wide, measure again on a quieter machine.
//
// Every reply is checked, so that an error is never measured as if it were a decision.
//
// # CPU time
//
// Other activity on the machine disturbs the CPU time of a call far less than the rate or the latency. It
// is the time of all threads on a core, in user and system mode, plus that of finished children. On the
// loopback interface a sender's system time includes the receiver's part of the kernel's work, for all
// servers alike. Each turn has new connections, whose handshakes do not count.
//
// Counting stops when the server has come to rest, not when the calls end. So a server that postpones its
// sweeping still pays for it, and not at the expense of the server measured next. The command also waits
// for the AOF's sync, for a rewrite and for a replica.
//
// # Modes throughput and deployed
//
// Package loadgen runs a closed loop on keys that all exist. The calls are CL.THROTTLE key 9999 1 3600 1.
// With -form short-lived they are CL.THROTTLE key 100 1000 60 1, whose key lives for 60 ms, so that most
// calls create theirs. With -form per-minute they are CL.THROTTLE key 15 30 60 1, whose key lives for two
// seconds. In mode throughput each server has its default settings, or with -bare no persistence. In mode
// deployed each row has a server of its own, and -rows selects from:
//
//	row          beside       what differs from a bare server
//	bare                      nothing; with -baseline, it compares the two bare servers
//	noise        bare         nothing
//	user         bare         a user with three key patterns and a list of commands
//	tls          bare         TLS, without client certificates
//	replica      bare         a replica without an AOF, on the clients' core
//	aof          bare         the AOF, with everysec and default rewrites
//	all          Redis        user, tls, replica and aof, on both servers; the replica's link has TLS too
//	check-bare                CL.CHECK by a policy of 100/1m burst 20 and 10000/month
//	check        check-bare   the same, with the default AOF
//
// # Mode shapes
//
// The servers and keys are those of mode throughput with -bare, and -rows selects from:
//
//	multi-1, multi-16     MULTI, one call and EXEC, in pipelines of 1 and of 16 transactions
//	redis-py              MULTI, ten calls and EXEC, which is what redis-py's pipeline() sends by default
//	script-1, script-16   EVALSHA of a script that only makes the call, in pipelines of 1 and of 16
//	connect               a new connection for each call, ten at once; accepting and closing it count
//	handshake             the same, with a round trip each for AUTH and SELECT before the call
//
// With -traffic, the rows are instead those of a folder such as bench/traffic, and the peer is Redis without
// a module. Both servers have their default settings, or with -bare no persistence. They are emptied before
// each row, and every caller then makes one call. A reply is checked only for being no error.
//
// # Mode shards
//
// A server of n shards is compared with n separate servers, which each have a part of the keys. All of
// them share all cores with n generators, which send prepared pipelines and sleep while they wait. On a
// large machine, -server-cores and -client-cores keep the two apart. Servers are paused outside their
// turns, and only the time under load counts. -loads selects from:
//
//	throttle   long-lived CL.THROTTLE; for Valkey, INCR without even an expiry
//	check      CL.CHECK
//	durable    the same, with the default AOF and no rewrite
//	hot        short-lived CL.THROTTLE on one key
//
// # Modes latency and steady
//
// Package loadgen runs an open loop. A figure is the median over the rounds of each round's percentile.
// Syncs and rewrites share the server's core. Bytes to the disk are write_bytes in /proc/PID/io, which
// are 0 on tmpfs. A generator that has the same cores as the server sleeps between calls.
//
// Mode latency measures the rows bare and all above, on cellserver and on Redis. A replica
// runs on the clients' core in the scheduling class SCHED_IDLE. So that it gets any time, the generator
// sleeps between calls to such a server, and waking up counts as latency. The replica's lag is the part of
// a round's changes that it lacks at the end, as a time. Above 100 ms, the rate cannot last.
//
// In mode steady, -rows selects from these. As shipped means a user, TLS and the default AOF.
//
//	row             calls                     server
//	throttle-bare   short-lived CL.THROTTLE   bare
//	throttle        short-lived CL.THROTTLE   as shipped
//	written         long-lived CL.THROTTLE    as shipped
//	check-bare      CL.CHECK                  bare
//	check           CL.CHECK                  as shipped
//	check-rewrite   CL.CHECK                  as shipped, with BGREWRITEAOF after an eighth of each turn
//
// # Mode sustained
//
// This is mode steady with new servers for each turn, whose AOFs have just been rewritten. A server that
// cannot carry the rate shows fewer calls a second, and its turn takes longer. -rows selects from:
//
//	bare         a bare server
//	floor        the same, while another process writes 21 bytes for each call, as an AOF's record has
//	durable      the default settings
//	baseline     the binary of -baseline, with an AOF that skips the same calls
//	redis        the peer, with an AOF that is synced once a second
//	tmpfs        durable, with its files in /dev/shm
//	rewrite      the same, with BGREWRITEAOF after an eighth of the turn; meant for -seconds 8
//	busy         durable, while another process writes as fast as the disk allows
//	busy-bare    bare, beside that process
//	busy-redis   redis, beside that process
//	copy         durable, while another process writes through the page cache, as a backup does
//	copy-bare    bare, beside that process
//	copy-old     baseline, beside that process
//	master       three durable nodes on one disk; the replicas share the clients' cores
//	relay        the same, through a replica's standalone-port
//
// # Modes policies, changes and algorithms
//
// A turn makes the same call once on each key, in random order and in pipelines of 16. Memory is the growth
// of a new server's resident memory, and is measured once. In mode policies, the callers are spread over ten
// policies with a bucket and a calendar month, a tenth of the callers have a plan, and the counters exist
// beforehand. In mode changes, half of the callers have a plan, and an edit gives every line another rate.
// In mode algorithms, each key gets five calls that are admitted, the first of which creates it.
//
// # Mode growth
//
// Each size has a server of its own, with an AOF that records every call, and one connection calls in
// pipelines of 16. A wait is the server's CPU time between two replies to a caller who calls in a closed
// loop. The kernel reports that time in ticks, so the time that has elapsed counts where it is less.
//
// # Mode startup
//
// A server is filled by SET with buckets that expire hours later. It is restarted with an RDB file, and
// then with an AOF that has a million records after its base. The time runs from the launch of the process
// until the server answers PING and has all keys.
//
// # Mode crash
//
// A closed loop saturates a server until a rewrite is complete, which shows the AOF's largest size. The
// AOF then grows to that size again, and the server is killed. Redis finds its files in the page cache,
// while cellserver has dropped them from there.
//
// # Mode relay
//
// A master and its replica form a cluster. The calls have the quantity 0, so they change nothing, and the
// replica's CPU time is that of its relay alone. The peer is the haproxy in PATH, in TCP mode with one
// thread; -references "" leaves it out. Both have the servers' core, and the master shares the clients'.
// Memory is the growth of resident memory for connections that have made one call. In a handover, a client
// on each node calls in a closed loop and reconnects at once, and the figure is the longest wait of either.
//
// # Mode library
//
// This mode runs the programs in bench/clients. For Python and Node, start it with bench/clients/run, which
// installs their peers. Ours call cellserver and the peers call Redis, both with their default settings. All
// processes share two cores. The libraries have their defaults too, except for a timeout of one second, so
// that a pause of the machine does not end the run.
//
// Each row has a process, which makes one call at a time, or as many as -clients says. A call's caller is one
// of 2 million, so nearly every call creates its keys. The figures are the elapsed time of a call, and the CPU
// time of the process and its store. Each library has these rows:
//
//	rule      1000/1m, which is also the peer's limit
//	closed    the same rule, set to fail closed
//	policy    the policy api of deploy/policies.conf
//	reserve   a reservation of 2 on that policy, and its settlement at 1
//
// With -frameworks, each row is an application with one route, which counts by address and gets its requests
// over HTTP. Its figures are what the limit adds: a turn alternates ten times between the application and the
// same one without a limit. The one caller has limits of the same shape that it does not reach.
//
// -stores adds tables with TLS, and with a cluster of one master. -checkout adds rows with the libraries of
// an earlier release, whose Node package must be built.
//
// # Mode cellgate
//
// This mode times gRPC calls with one descriptor, and HTTP requests, on keys that exist. Over HTTP, cellgate
// answers /check and its peer /json. The CPU time is that of the service and of its store. The peer is the
// binary that CELLSERVER_RATELIMIT names, with statistics off; without that variable the peer is left out. A
// turn in which cellgate makes 1% or more of the decisions without its store is too cheap, so measure again
// on a quieter machine.
//
// # Mode release
//
// This mode counts the CPU time of each library and of cellgate without the store's, with 64 calls under way,
// in this tree and in the one that -checkout names. Both use this tree's server. Blocking Python has 64 threads.
package main
