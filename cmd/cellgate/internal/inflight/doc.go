// Package inflight bounds the memory that the connections and requests of HTTP/1 and gRPC servers
// take, in such a way that large or stalled requests do not hold up small ones.
//
// Each connection and each request has a [Claim] on a [Budget] for an estimate of its memory. The
// Budget has three parts:
//
//   - Connections. A new one is always accepted. If there is no room, the one that has been silent
//     for longest is closed; those that were never served go first.
//   - Small requests. They never wait. If there is no room, the unfinished request that has held
//     the most for the longest is ended; again, those of connections that were never served go first.
//   - Large requests. They wait for room, and are not read meanwhile. One at a time may exceed the
//     budget, so that a request of any size gets its turn. While any wait, those that have room
//     but do not finish are ended.
//
// The package reads no clock. Age is counted in later claims, and stalls in calls of [Budget.Tick].
package inflight
