// Package logging writes the server log: to standard output or a file, and to syslog if it is enabled.
// Lines have Redis's format, or that of log-format.
//
// Any goroutine may log. A line that cannot be written is dropped, and stops nothing else. If the
// disk or the reader of standard output stalls, lines wait in a bounded queue.
package logging
