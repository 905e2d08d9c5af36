package linger

import (
	"net"

	"golang.org/x/sys/unix"
)

// hasUnsent reports whether the peer has yet to acknowledge output.
func hasUnsent(socket net.Conn) bool { return queued(socket, unix.SO_NWRITE) > 0 }

// hasUnread reports whether input waits to be read.
func hasUnread(socket net.Conn) bool { return queued(socket, unix.SO_NREAD) > 0 }

// queued returns the bytes in one of a TCP socket's queues, and 0 for any other connection.
func queued(socket net.Conn, option int) (bytes int) {
	if tcp, is := socket.(*net.TCPConn); is {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { bytes, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, option) })
		}
	}
	return bytes
}
