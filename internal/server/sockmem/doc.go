// Package sockmem keeps the kernel's buffers for a server's TCP sockets within a budget.
//
// Linux charges those buffers to the container, and lets each socket have megabytes. A few hundred
// clients that do not read can therefore get the server killed while its own memory is small.
//
// A [Set] measures its sockets. When they exceed the budget, it resets connections, which frees their
// buffers at once: first those whose peer does not read, and within each group the largest first. The
// owner of a socket learns of that from its next read or write.
//
// # When sockets are measured
//
// Measuring takes a system call for each socket, so ordinary requests cause none.
//
//   - A few sockets can fill the budget only by growing large, for which the server must move their
//     bytes. So a socket is measured whenever it has moved another 256 KB.
//   - Many sockets can fill it unasked, but then a small random sample shows that. The sample grows,
//     up to all sockets, for as long as it suggests that they exceed the budget. Samples are more
//     frequent the less of the budget is left.
//
// # Receive buffers
//
// Input arrives whether or not the process runs, and a thousand clients can send 128 MB between two
// samples. So while the budget cannot give each socket its usual receive buffer, new and quiet sockets
// get a cap of a few packets or more. A large read lifts the cap, for as many sockets as the budget has
// room for, and the kernel tunes their buffers again. A burst that meets a new cap may have to be
// retransmitted once, so distant peers get none. Send buffers are never capped, since only the server
// fills them.
//
// # Closed sockets
//
// The kernel keeps a closed socket for minutes while its peer does not take the last output, and it can
// then be neither measured nor reset. So the Set keeps a descriptor of such a socket until the output
// has left.
//
// Unix sockets are left out, since closing one does not free what it has sent. Outside Linux the
// package does nothing.
package sockmem
