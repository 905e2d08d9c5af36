// Command compare measures cellserver and its references side by side, in one run on one machine, and reports whether
// cellserver meets its bars.
//
//	go run ./bench/compare                                     # CPU time of a call, about 3 minutes
//	REDIS_CELL_SO=/path/libredis_cell.so go run ./bench/compare -out result.md
//	go run ./bench/compare forms                               # the usual forms of a call, about 3 minutes
//	go run ./bench/compare size                                # ten times the keys, about 5 minutes
//	go run ./bench/compare latency -plot latency.svg           # latency against offered load, about 8 minutes
//	go run ./bench/compare persistence                         # what each policy of the log costs, about 4 minutes
//	go run ./bench/compare write-through                       # what writing the AOF before replies costs, about 2 minutes
//	go run ./bench/compare load -keys 10000000 -rounds 1       # what files cost that keep the keys, about 2 minutes
//	go run ./bench/compare snapshot                            # latency while the keys are saved, about 4 minutes
//	go run ./bench/compare bystander                           # latency while others attack, about 30 minutes
//	go run ./bench/compare replica                             # what a replica costs its master, and its lag, about 2 minutes
//	go run ./bench/compare cluster                             # what it costs to be a node of a cluster, about 2 minutes
//	go run ./bench/compare scripts                             # limits by EVALSHA, about 3 minutes; needs REDIS_CELL_SO
//	go run ./bench/compare library                             # package limiter beside redis_rate, about 4 minutes
//	go run ./bench/compare cellgate                            # cellgate beside envoyproxy/ratelimit, about 5 minutes
//	go run ./bench/compare algorithms                          # CPU and memory of each algorithm, about 7 minutes
//
// Without REDIS_CELL_SO the reference is redis-lua. The command needs Linux, two cores, taskset and
// redis-server, of which it takes the first in PATH. Each server has its own folder below a temporary
// one in -dir, which should be on a real disk; the report names the file system.
//
// # What is measured
//
// Without a mode, or with mode throughput, every server is pinned to one core. On another, package
// loadgen runs a closed loop and checks the replies. There are four loads: 50 clients at pipeline depths
// 1, 16 and 128, and one client alone at depth 1. -workloads selects from these, on -keys keys:
//
//	long-lived    CL.THROTTLE key 9999 1 3600 1. All keys exist, and all calls are allowed.
//	short-lived   CL.THROTTLE key 100 1000 60 1. A key lives for 60 ms, so most calls create theirs.
//	zipf          As long-lived, but the n-th key has 1/n of the calls of the first. The first few run out.
//	hot           As long-lived, but all calls are on one key, which soon refuses them.
//	mixed         As long-lived, but a random half of the calls ask for too much and are refused.
//
// The servers:
//
//	cellserver   ours, built from ./cmd/cellserver unless -cellserver names a binary
//	redis-cell   redis-server with the module that REDIS_CELL_SO names
//	redis-lua    redis-server and gcra.lua by EVALSHA: what a careful user has without the module
//	null         cellserver with --constant-reply yes: parses, looks nothing up, replies a constant. It is the floor:
//	             what is left between it and cellserver is the decision and the table.
//	baseline     the earlier cellserver binary that -baseline names
//
// For each load and server it reports requests/s, p50 and p99 as seen by the client, the server's CPU time per request,
// and how busy that kept its core. The bars apply to CPU per request, which other activity on the machine disturbs far less
// than requests/s and latencies. Those measure the client rather than the server wherever the server's core is far from
// busy.
//
// # How
//
// All servers run throughout. A round measures every load on every server in turn, and each round starts with a different
// server, so that a slow minute of the machine affects all of them. A ratio is computed within a round, from cellserver and the
// reference measured seconds apart; the table shows the median ratio over the rounds, and the range. If the range is wide, or
// straddles the bar, measure again on a quieter machine.
//
// CPU time is the sum over the server's threads of the first field of /proc/PID/task/*/schedstat: nanoseconds on a core, user
// and system. /proc/PID/stat has the same in ticks of 10 ms, and /proc/PID/schedstat covers only the main thread. Finished
// children count as well, in ticks, because Redis forks to write a snapshot or a new base of its log. On the loopback interface
// a sender's system time includes the receiver's part of the kernel's work, for all servers alike. Counting stops when the
// server has come to rest after its load, not when the load ends, so a server that postpones its sweeping still pays for it,
// and not at the expense of the server measured next. The command also waits for a log that is written once a second, and for
// background saves.
//
// Before the first round each server gets one call on each key, so that its tables and its allocator have
// grown. Each measurement has new connections.
//
// # Mode forms
//
// Each of loadgen.Forms with long-lived keys, on a cellserver of its own, at depth 128. The bars: 1.1 of
// the plain call's CPU time, or 2.5 for three limits. All servers have equally many keys. One more
// server gets the plain call too, so its ratio shows the noise.
//
// # Mode size
//
// Two cellservers, with -keys long-lived keys and with ten times as many, at depths 16 and 128. Then each
// saves a snapshot and is restarted with it up to five times, as in mode load. The bars: the larger
// may take 1.4 times the CPU time of a call, and 11 times as long to start.
//
// # Mode latency
//
// An open loop of package loadgen on long-lived keys, from -clients connections. Each round offers each
// server a ladder of rates from 25,000 a second up, for -seconds each, until the median latency is above
// 20 ms twice in a row. A point is the median over the rounds of each round's percentile. A server's
// highest rate is the last one before the first p99 of 1 ms or more. The bar: cellserver's is 5 times
// redis-cell's. -plot draws the curves.
//
// Then cellserver alone is offered -rate for 16 times as long: without an AOF, with one that is synced
// every second and never rewritten, and with one that is rewritten by default. Syncs and rewrites share
// the server's cores.
//
// # Mode persistence
//
// The loads of 50 clients at depths 1 and 16, as above, on each server with each policy of its log: off (appendonly no), no,
// everysec and always. The log is rewritten according to the server's defaults. All servers are measured in each round. There
// are two tables of ratios: each policy relative to no log on the same server, and ours relative to the reference with the same
// policy. A reference that does not log its calls, such as redis-cell before 0.3.0, is refused, since it would be fast with any
// policy.
//
// # Mode write-through
//
// The load of 50 clients at depth 16 under everysec, on two builds of cellserver and no reference. One writes its AOF before it
// replies, and the other, write-behind, once a second. The bar: writing first may take 10 % more CPU time.
//
// # Mode load
//
// A server is filled by SET with -keys keys of 16 bytes, in redis-cell's format and with an expiry hours away. It saves them by
// SAVE and by BGSAVE and is restarted with the snapshot. Then it turns its log on, rewrites it, receives another million
// records, and is restarted with that. The time of a start runs from the launch of the process until it answers PING and has
// the right DBSIZE; LOADING does not count as an answer. Rewrites by size are off. Each round repeats this with new servers.
//
// # Mode snapshot
//
// Servers filled as above, with a log that is synced every second, receive -rate calls per second on random keys, each of which
// changes its key. The calls come on one connection, each when it is due and not when the previous one is answered: if a server
// stalls, all calls of that time count, with their full waiting time. The client spins on its core. When something else takes
// that core, the client's clock stands still; the report says for what share of the time it did. Percentiles are exact.
//
// In each round each server is measured while it saves nothing, during BGSAVE, during BGREWRITEAOF, and while a new replica, which runs on
// the clients' core, gets all keys. The bar: meanwhile, our p99 must stay within twice the p99 when nothing is saved. Saving shares the server's one core, and that applies to Redis's child
// too, which would otherwise have a core to itself.
//
// A separate pass measures how memory grows: the resident memory of the process at the beginning, and the largest increase,
// including the private memory of its children (pages copied since the fork).
//
// # Mode bystander
//
// 50 connections together make -rate calls per second on random keys, while other clients do things that may slow a server
// down. The report lists these attacks, and -attacks selects some of them. Each attack runs against a new server, filled as
// above. The attackers run in a separate process on the clients' core. The bystanders run there in the scheduling class
// SCHED_FIFO, which needs root, so that they read a reply as soon as it arrives. A call that becomes due while its connection
// still waits for the previous one is timed from when it was due.
//
// The bars, for the attacks marked in the report: a bystander's p99 with cellserver must be below 10 ms, or its p99.9 below 3 ms
// while very many keys come or go at once. The first row, nobody, shows what the machine itself costs. If its p99.9 is in the
// milliseconds, other processes keep the servers from their core: measure again, or go by the best rounds and the ratios.
//
// # Mode scripts
//
// The loads of 50 clients at depths 1 and 16, but the calls are EVALSHAs of a script that calls CL.THROTTLE once, or three
// times on three keys. The reference is redis-cell, called by the same scripts. A second cellserver has two shards, all
// of which a script takes. The bars, on CPU per EVALSHA, are 0.75 of redis-cell's and, for two shards, 1.3 of that for one. If
// all servers have the same core, as they do by default, the loops of two shards take turns on it.
//
// # Mode replica
//
// The loads of 50 clients at depths 16 and 128, on servers with and without a replica of the same kind, which runs on the clients' core. The
// bar: a replica may cost its master a third of the CPU time of a call. Then clients make 100,000 changes a second, and every few
// milliseconds one change is looked for at the replica, again and again from the moment of its reply: the time until it is there is the lag.
//
// # Mode cluster
//
// The loads of 50 clients at depths 1 and 16, on a cellserver that is a node of a cluster and has all slots, and on one without a cluster. The
// bar: at depth 16, a call may take 5 % more CPU time on a node.
//
// # Mode library
//
// Package limiter on cellserver, beside github.com/go-redis/redis_rate on redis-server. go-redis has
// its defaults and a connection for each caller. Each measurement runs in a new process on the
// clients' core, and CPU time is that of this process plus the server's. -loads selects from:
//
//	keys         64 callers on -keys keys, all allowed     CPU at most 0.15 of redis_rate's
//	single       one caller on the same keys               p50 at most redis_rate's
//	lease        64 callers on one key with Lease,         CPU under 0.02 of redis_rate's, and at
//	             all allowed                               least 50 decisions per store call
//	lease-over   the same, far over 10,000 a second        the same
//	denied       64 callers on one key, over 10 a minute   CPU under 0.02 of redis_rate's
//	outage       the store is stopped and continued        see below
//	memory       -distinct keys with the store stopped     peak RSS grows by at most 64 MiB
//
// In the first five, both libraries get the same limit and are called as fast as they answer. Each
// creates its keys before the first round, and they outlive the run. The Limiter's timeout is 1 s.
// The run fails if a decision is degraded, if a call is refused that should pass, or if more pass
// than the limit grants. Store calls are counted by INFO commandstats. So that the clock adds little
// to the CPU time, one call in 7 is timed in keys, and one in 61 on a single key. Callers that may
// never block yield after every 64 calls.
//
// The last two measure only the Limiter, with its defaults. In outage, 64 callers together make
// -rate calls per second. The store gets SIGSTOP, and SIGCONT once the breaker has been open for
// three times -seconds. The targets: until the breaker opens, p99 is within the timeout plus 2 ms;
// then it is under 1 ms; from early to late in the stop, the live heap grows by at most 256 KiB and
// the goroutines by at most 4; and the store decides again within 2 s. The heap includes the
// callers' records, which have a fixed size. The load memory runs once, whatever -rounds says. Its
// growth counts from before the Limiter exists, and includes garbage.
//
// -cpuprofile writes a profile of the Limiter's process for each load and round. Profiling costs CPU
// time and memory, so take figures from a run without it.
//
//	go run ./bench/compare library -loads keys -cpuprofile cpu
//	go tool pprof -top cpu.keys.*.pprof
//
// # Mode cellgate
//
// cellgate on cellserver, beside the binary of envoyproxy/ratelimit that CELLSERVER_RATELIMIT names,
// on redis-server. Without that variable the ratios to it are left out. Both services get the same
// rule file and variables, and have their defaults otherwise, except that envoyproxy/ratelimit has
// its statistics off. A service shares the servers' cores with its store, and CPU time is that of
// both. 64 callers on 2 gRPC connections send requests that are encoded beforehand, for -keys users.
// -loads selects from:
//
//	one        one descriptor a call, all allowed          CPU at most 0.40 of envoyproxy/ratelimit's,
//	                                                       p99 at most half
//	three      three descriptors a call                    the same
//	exact      10,000 rules with exact values, beside 10   CPU at most 1.2 of that with 10
//	wildcard   the same with patterns, /service00017/*     the same
//	outage     -rate calls a second, store stopped         p99.9 at most 20 ms, peak RSS under 150 MB,
//	                                                       and a limit of 100 admits no more
//	flood      -distinct new keys, store stopped           the same
//
// In the first four, callers call as fast as they are answered, and the keys exist before the first
// round. Every reply is checked: the run fails if a call is refused or a descriptor meets no rule.
// When its store is late, cellgate decides in process, which saves time and CPU. So the report gives
// the share of such calls, and counts 1 % or more as a miss. A long -store-timeout avoids them.
// Where the callers take about as much CPU as the service, they bound the rate and add to the latency.
//
// In the last two, the store gets SIGSTOP after the warm-up, and all calls from then on count,
// including those that wait for the timeout. One call in 16 is on a single key with a limit of 100.
// The load flood has three new keys in each other call, is not paced, and runs once.
//
//	CELLSERVER_RATELIMIT=/path/ratelimit go run ./bench/compare cellgate -loads one -rounds 3
//	go run ./bench/compare cellgate -loads three -rounds 1 -seconds 5 -cpuprofile cpu
//
// # Mode algorithms
//
// Each algorithm on cellserver, beside the same rule on the first redis-server in PATH. The targets
// are set against Redis 8.8. -loads selects from:
//
//	load       on Redis      CPU, ratio to Redis   bytes a key
//	gcra       gcra.lua      see below             36
//	window
//	calendar
//	sliding    sliding.lua   0.2                   80
//	log        log.lua       0.2                   110
//	permits    permits.lua   0.2                   150
//	schedule
//	incr       INCR          1                     56
//
// If -baseline names an earlier cellserver binary, gcra may take 5 % more CPU time than on that,
// which stands for the noise of the method. Telling so little apart takes more and longer rounds:
//
//	go run ./bench/compare algorithms -loads gcra -parts cpu -baseline old -redis=false -rounds 21 -keys 200000
//
// Each measurement has a new server. The client is this command, with 50 connections at depth 16.
// It makes the first call on all keys, then the second, and so on. Nothing expires meanwhile, so
// every reply is known beforehand, and the run fails on any other. -parts selects from:
//
//	cpu      -keys keys under a limit of 5. Five calls on each are admitted, the first of which
//	         creates it, and a sixth is refused. The targets apply to the admitted ones. For incr,
//	         the keys exist and have a TTL.
//	memory   The growth of resident memory over -memory-calls calls, and a tenth as many on Redis.
//	         A key takes five calls in log and permits, INCR and EXPIRE in incr, and otherwise one.
//	         It runs once, whatever -rounds says.
//	full     log and permits on 800 keys under a limit of 1,000, with the AOF (everysec, never
//	         rewritten) and a replica on the clients' core. Calls 991 to 1,000 on each key are
//	         admitted, and 40 more are refused. It has at most 3 rounds.
//
// # The bars
//
// For throughput, the median CPU ratio must be at or below the bar. The bars apply to one shard, long-lived keys and
// redis-cell on Redis 8.8; see bars.go.
//
// # Files
//
//	contender.go conn.go cpu.go                    what is compared, and how it is talked to and measured
//	server.go follower.go memory.go fill.go        one of them running, and full of keys
//	latency_linux.go latency_other.go latency.go   calls at a steady pace
//	attacks_keyspace.go attacks.go                 other clients that are a burden
//	plan.go                                        one run of the tool
//	setting.go bars.go results.go                  what its report consists of
//	closedloop.go report.go                        calls by package loadgen, and a report of them
//	openloop.go openloop_plot.go                   mode latency, and its plot
//	throughput.go forms.go size.go persistence.go keeping.go snapshot.go bystander.go scripts.go
//	replica.go cluster.go writethrough.go
//	                                               the modes
//	library.go library_plan.go                     mode library, and its loads and flags
//	library_targets.go library_report.go           its report
//	library_linux.go library_other.go              stopping its store
//	library_process.go library_clients.go          its client process, and the two libraries
//	library_calls.go library_outage.go library_memory.go
//	                                               what that process does
//	cellgate.go cellgate_plan.go                   mode cellgate, and its loads and flags
//	cellgate_service.go cellgate_client.go         a service with its store, and the callers
//	cellgate_report.go                             its report
//	algorithms.go algorithms_loads.go              mode algorithms, and its loads and flags
//	algorithms_client.go algorithms_cost.go        its calls, and what they cost
//	algorithms_report.go                           its report
//	modes.go main.go                               choosing one
package main
