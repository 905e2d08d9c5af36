package linger

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasUnsent reports whether output waits for the peer to make room. The end of the output counts as
// one byte. A Unix socket keeps none: what is written is the peer's.
func hasUnsent(socket net.Conn) bool { return queued(socket, unix.SIOCOUTQNSD) > 1 }

// hasUnread reports whether input waits to be read.
func hasUnread(socket net.Conn) bool { return queued(socket, unix.SIOCINQ) > 0 }

// queued returns the bytes in one of a socket's queues, or 0 if it has no such queue.
func queued(socket net.Conn, queue uint) (bytes uint32) {
	if system, is := socket.(syscall.Conn); is {
		if raw, err := system.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetUint32(int(fd), queue) })
		}
	}
	return bytes
}
