// Package observe counts and times what a server does, for INFO, LATENCY, SLOWLOG and anything else that reports on it. It decides
// nothing: without a single call to this package the server would answer the same.
//
// # What is counted
//
//	Activity        reads, writes and their bytes
//	Counters        the same, and calls, rejections, failures and time by command; errors by their first word; closed connections
//	Histogram       how long the calls of a command took
//	Rates           commands and bytes per second over the last second and a half
//	Record          the last three, for one event loop
//	Clients         how many connections wait, how much memory their buffers take: gauges, which go up and down
//	SlowLog         the last commands that took long
//	LatencyMonitor  spikes: commands, batches and sweeps that took longer than a threshold
//	MemoryHistory   how much memory was in use at the start, and at the peak
//
// A command is identified by its number in the server's table. Times and durations are arguments.
//
// # Who counts, and who reads
//
// The types have no locks and are not safe for concurrent use. The server shares them as follows.
//
// Each event loop counts for itself: a counter that all loops wrote to would travel between processors with every call. The
// loop counts frequent events in a [Tally] that no other goroutine touches. Once per batch, after the last call and before the
// first reply leaves, it settles the tally into its [Record], which has a lock. Any goroutine may take that lock and read the
// record. So:
//
//   - A client that has received a reply finds the command in the records, whichever loop it asks.
//   - What a loop does after that, such as writing the replies, shows one pass later.
//   - Reading stops no loop. At worst a loop waits for its lock while a few counters are copied.
//
// A sum over all loops is not a snapshot: the loops continue while it is computed. Rare events, such as an error or a closed
// connection, are counted in the record at once. SlowLog, LatencyMonitor and MemoryHistory belong to the server as a whole,
// each with its own lock.
//
// # What it costs
//
// Publishing costs a loop about 14 ns a batch (BenchmarkPublish in package server) and nothing per call. Rejected:
//
//   - Atomic counters. On amd64 an atomic store is an exchange and takes 5 ns; one call changes half a dozen counters.
//   - Stopping all loops to read plain counters. That costs nothing until a client asks. Then every client waits for the slowest loop, and
//     monitoring asks every few seconds.
//   - Copying all counters in each pass. A histogram alone takes 24 KB, and there is one for each command.
package observe
