// Package process deals with the operating system for the server: how much memory, how many
// processors and how many open files the process may use, how the Go runtime is set for that, the
// messages to systemd and the PID file.
//
// The runtime's settings apply to the whole process, so several servers in one process share them.
// [MemoryWatch] is the only state that belongs to a server, and any goroutine may use it.
package process
