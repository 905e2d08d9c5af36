// Command compare measures cellserver and its references side by side, in one run on one machine, and reports whether
// cellserver meets its bars.
//
//	go run ./bench/compare                                     # CPU time of a call, about 3 minutes
//	REDIS_CELL_SO=/path/libredis_cell.so go run ./bench/compare -out result.md
//	go run ./bench/compare deployed                            # the cost of a user, the AOF, a replica and TLS, about 4 minutes
//	go run ./bench/compare latency -points latency.csv         # latency in sustained rounds, about 10 minutes
//	go run ./bench/compare load -keys 10000000 -rounds 1       # what files cost that keep the keys, about 2 minutes
//	go run ./bench/compare snapshot                            # latency while the keys are saved, about 4 minutes
//	go run ./bench/compare bystander                           # latency while others attack, about 30 minutes
//	go run ./bench/compare scripts                             # limits by EVALSHA, about 3 minutes; needs REDIS_CELL_SO
//	go run ./bench/compare library                             # package limiter beside redis_rate, about 4 minutes
//	go run ./bench/compare cellgate                            # cellgate beside envoyproxy/ratelimit, about 5 minutes
//	go run ./bench/compare algorithms                          # CPU and memory of each algorithm, about 7 minutes
//	go run ./bench/compare policies                            # CL.CHECK beside CL.MTHROTTLE and a script, and CL.SCAN, about 8 minutes
//
// Without REDIS_CELL_SO the reference is redis-lua. The command needs Linux, two cores, taskset and
// redis-server, of which it takes the first in PATH. Each server has its own folder below a temporary
// one in -dir, which should be on a real disk; the report names the file system. No server has save
// points, so none takes a snapshot unasked; a server with the default ones would.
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
// grown. Each measurement has new connections, whose handshakes do not count.
//
// # Mode deployed
//
// The CPU time of a call with long-lived keys, as a ratio to the plain call on a bare server. Each row
// has a server of its own. -rows selects from these, by default the first seven:
//
//	row          depth   target   what differs
//	noise        128              nothing
//	user         128     1.15     a user with ~api:* ~login:* ~key:* +cl.throttle +ping
//	calendar     128     1.15     WINDOW 10000 DAY@Europe/Berlin; a run across midnight there fails
//	aof          128     1.6      the AOF, with everysec and default rewrites
//	replica      128     1.35     a replica without an AOF, on the clients' core
//	tls          128              TLS, without client certificates
//	all          16      0.2      user, aof, replica and tls, as a ratio to redis-cell set up alike.
//	                              The replica's link has TLS too.
//	bare         128              nothing; with -baseline, it compares the two bare servers
//	check        128     1.15     the AOF as shipped, beside a bare server, both with CL.CHECK as below
//	check-0      128              the same with aof-slack-percent 0
//	aof-no       128              the AOF, with the other policies
//	aof-always   128
//	cluster      16      1.05     a node of a cluster that has all slots
//	size         128     1.4      ten times the keys
//	pthrottle    128     1.1      as loadgen.Forms has it, like window, numbers, signs and tag
//	three        128     2.5      CL.MTHROTTLE with three limits
//
// Only some rounds have a rewrite, so a row with an AOF is judged by the ratio of the means. -depth
// gives all rows another depth, -redis adds their ratios to Redis set up alike, and -baseline adds the
// same rows on an earlier binary, which skips no call.
//
// For the row replica, the lag is measured as well. Under 100,000 changes a second, one change every
// few milliseconds is looked for at the replica, from the moment of its reply until it is there.
//
// # Mode latency
//
// An open loop from -clients connections, in rounds of 8 seconds. A figure is the
// median over the rounds of each round's percentile. A deployed server is that of the row all above,
// less what -without names. -part selects one of:
//
//	ladder   cellserver and the reference as deployed, and a bare cellserver, on long-lived keys at each
//	         of -rates, until the median latency is above 20 ms or the replica falls behind. -points
//	         writes what bench/plot draws.
//	steady   cellserver at -rate. -rows selects from these, by default the first five:
//
//	row           calls        server                                         target
//	bare          long-lived   bare
//	floor         long-lived   appendfsync no, no rewrites
//	everysec      long-lived   everysec, no rewrites
//	rewrites      long-lived   everysec, default rewrites                     2 times the p99 of floor
//	deployed      long-lived   deployed
//	check-bare    CL.CHECK     bare
//	check         CL.CHECK     user, TLS, and the AOF as shipped              1.5 times the p99 of check-bare,
//	                                                                          a tenth of the bytes of check-0
//	check-no-aof  CL.CHECK     user and TLS alone, which is the floor
//	check-rewrite CL.CHECK     as check, with a rewrite in each round
//	check-0       CL.CHECK     as check, with aof-slack-percent 0
//	throttle-bare short-lived  bare
//	throttle      short-lived  as check
//	written       long-lived   as check
//
// The AOF as shipped has aof-min-ttl 5 and aof-slack-percent 0.1. CL.CHECK has a policy of 100/1m burst 20
// and 10000/month, whose counters exist for all of -keys identities.
//
// As shipped, it takes minutes to cause a rewrite. So check-rewrite gets BGREWRITEAOF after an eighth of
// each round, and has no other rewrites. The run fails unless that rewrite succeeds.
// Bytes to the disk are write_bytes in /proc/PID/io, which are 0 on tmpfs. Their target applies to those
// appended: by default a rewrite is due after a base's worth of them, so rewrites add in proportion.
//
// Syncs and rewrites share the server's cores. After its turn, a server finishes its rewrite, its
// replica catches up and its files are synced. Then it is stopped by SIGSTOP until its next turn.
//
// A replica runs on the clients' core in the scheduling class SCHED_IDLE. So that it gets any time,
// the generator sleeps between calls to such a server, and waking up counts as latency. The replica's
// lag is the part of a round's changes that it lacks at the end, as a time. If the median is above 100 ms,
// the report says that the replica falls behind, and gives no latencies for that rate.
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
// changes its key. The calls come in an open loop on one connection.
//
// In each round each server is measured while it saves nothing, during BGSAVE, during BGREWRITEAOF, and while a new replica, which runs on
// the clients' core in SCHED_IDLE, gets all keys. The bar: meanwhile, our p99 must stay within twice the p99 when nothing is saved. Saving shares the server's one core, and that applies to Redis's child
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
// SCHED_FIFO, which needs root, so that they read a reply as soon as it arrives. They are an open loop that sleeps between calls.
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
//	         admitted, and 40 more are refused. It has at most 3 rounds. The target: an admitted
//	         call takes no more CPU time than on Redis.
//
// # Mode policies
//
// The CPU time of CL.CHECK by a policy with a bucket and a calendar month, on -keys identities of which
// a tenth have a plan, from 50 clients at depth 16. All calls are allowed, and the counters exist before
// the first round. A round makes one call for each identity, in random order, on each row's server:
// the calls are spread over 10 policies, or over 1,000, or the plans have a billing day, or the calls are
// the equal CL.MTHROTTLE, or CL.THROTTLE, or run policy.lua on Redis, which gets a tenth of the identities.
// -baseline adds an earlier binary with 10 policies. The report names the targets.
//
// Other servers only get assignments for each identity. A plan may grow their resident memory by 80
// bytes each, and a plan with a billing day by 90.
//
// Last, one client repeats CL.SCAN on the first server for -seconds, while 50 others make -rate calls of
// CL.THROTTLE a second. The target for their p99 is 2 ms.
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
//	deployment.go                                  its AOF, user, TLS and replica
//	pin_linux.go pin_other.go                      the clients' core
//	attacks_keyspace.go attacks.go                 other clients that are a burden
//	plan.go                                        one run of the tool
//	setting.go bars.go results.go                  what its report consists of
//	closedloop.go openloop.go report.go            calls by package loadgen, and a report of them
//	deployed.go lag.go                             mode deployed
//	latency.go latency_rows.go                     mode latency, and the rows of its part steady
//	latency_round.go latency_report.go             one of its rounds, and its report
//	throughput.go keeping.go snapshot.go bystander.go scripts.go
//	                                               the modes of one file; keeping.go is mode load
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
//	policies.go policies_scan.go                   mode policies
//	modes.go main.go                               choosing one
package main
