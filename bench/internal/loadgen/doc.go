// Package loadgen sends rate limit calls to a server as fast as one core can, and checks the replies.
//
// A [Generator] serves all its connections from the calling goroutine and by default never sleeps,
// so give it a core of its own.
//
// # Closed and open loop
//
// In a closed loop, each connection sends a pipeline as soon as its previous one is answered. That
// saturates the server, and measures what a call costs.
//
// In an open loop, calls become due at random times (a Poisson process) whatever the server does,
// and latency counts from the time a call was due. A stall therefore counts for every call that it
// delays, including those that could not be sent yet. Stalls of the generator itself count too.
// Each connection batches as package limiter does.
//
// [Take] is a closed loop for any other command. It calls each key once for each step, so that every
// reply is known beforehand.
//
// A [Replay] is a closed loop for what another client sends, which may be several round trips for each call.
// It only checks that no reply is an error.
//
// # Checks
//
// Every reply must have the right form and limit, and be consistent in itself. If keys are
// long-lived, no bucket gains a token during a run. Then the generator counts the calls on each key,
// and knows how many are allowed and what their remaining tokens add up to. These totals do not
// depend on the order in which the server reads the connections. They differ if a call is charged
// twice or not at all, if a key is forgotten, or if two keys are confused.
package loadgen
