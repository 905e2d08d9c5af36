// Package process deals with the operating system for the server: how much memory, how many
// processors and how many open files the process may use, how the Go runtime is set for that, the
// messages to systemd and the PID file.
//
// The runtime's settings apply to the whole process, so several servers in one process share them.
// [MemoryWatch] is the only state that belongs to a server, and any goroutine may use it.
//
// # Memory and processors
//
// Go's runtime collects garbage when there is as much garbage as live heap. The server lets a small
// heap gather more garbage first: up to 32 MB, or a sixteenth of the memory budget if that is less.
// GOGC overrides this. Collections become more frequent when the heap and the keys together reach 7/8
// of that budget. Huge pages take up to 2.25 MiB that maxmemory does not count.
//
// Keys are outside Go's heap, so the runtime's metrics do not show them, and GOMEMLIMIT does not limit
// them. When a container's CPU limit changes, the server adjusts GOMAXPROCS, and logs the new limit
// within 10 seconds.
//
// The memory budget is maxmemory at the start, but at least 64 MB if the container has room. These are its shares:
//
//	all clients          25%, and down to 12.5% as long limits fill the server; then the largest are closed
//	unread replies       12.5%, at most 256 MB, and 64 MB for one client; then its commands are not read
//	relayed connections  12.5%; then new ones are refused
//	TLS handshakes       6.25%; then new ones wait
//	a running script     50%, at most 1 GB; then it fails
//	the script cache     6.25%, at most 256 MB; then old scripts are dropped
//
// The memory limit is the container's, or else the machine's memory. It is read through a [Gauge], and all
// that is derived from it, such as the default of maxmemory, follows its changes. Files on a tmpfs count
// against that limit: the default of maxmemory leaves room for them, and [BoundDisk] tells how much is left.
//
// maxmemory also leaves out garbage, the kernel's network buffers, the AOF's buffer, TLS handshakes,
// and the connections to a master and to other nodes. While it evicts, the server can exceed
// maxmemory by up to 16 MB.
package process
