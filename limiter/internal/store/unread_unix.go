//go:build unix

package store

import (
	"net"
	"syscall"
)

// hasUnread reports whether the kernel holds bytes that have arrived on conn. It does not block.
func hasUnread(conn net.Conn) (unread bool) {
	if system, ok := conn.(syscall.Conn); ok {
		if raw, err := system.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // fails if conn is closed
				n, _, _ := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
				unread = n > 0
			})
		}
	}
	return unread
}
