// Package fakenet is a TCP network in memory, for tests that run servers under testing/synctest.
//
// Each process of a test is a Host. Bytes and the end of a connection arrive after Latency, so a client
// that calls without a pause still lets time pass. A writer waits while its peer does not read. A route
// that is cut holds bytes back until it is healed, as TCP does by sending them again.
//
// Connections have no resets, keepalive or timeouts of their own. Test those with real sockets.
package fakenet
