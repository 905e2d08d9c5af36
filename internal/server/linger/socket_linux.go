package linger

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// PeerClosed reports whether the peer has ended its output, even if some of that is still unread.
func PeerClosed(conn net.Conn) (closed bool) {
	if system, is := Socket(conn).(syscall.Conn); is {
		if raw, err := system.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { closed = peerClosed(int(fd)) })
		}
	}
	return closed
}

func peerClosed(fd int) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return err == nil && n > 0
}

// Shutdown ends a socket's connection, and leaves the descriptor for its owner to close.
func Shutdown(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) }

// SkipTimeWait makes a socket close with a reset, if its peer has closed first and has acknowledged
// all output. That peer's port is then free at once, and not after a minute.
func SkipTimeWait(fd int) {
	if unacknowledged, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ); err == nil && unacknowledged == 0 && peerClosed(fd) {
		_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
}
