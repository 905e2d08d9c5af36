//go:build unix

package store

import (
	"net"
	"syscall"
)

// peek tells what has arrived on conn. It does not block.
func peek(conn net.Conn) (found input) {
	if system, ok := conn.(syscall.Conn); ok {
		if raw, err := system.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // fails if conn is closed
				n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
				if n > 0 {
					found = unread
				} else if err == nil || err == syscall.ECONNRESET {
					found = endOfInput
				}
			})
		}
	}
	return found
}
