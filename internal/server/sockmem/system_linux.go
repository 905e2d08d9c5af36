package sockmem

import (
	"cmp"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The calls that a sample makes are raw. They never block, and an ordinary call could lose its
// processor to thousands of goroutines while it holds the Set.

const isSupported = true

// bufferBytes returns what the kernel has charged for a socket's buffers, or 0 if it does not tell.
func bufferBytes(fd int) int64 {
	var info [unix.SK_MEMINFO_VARS]int32
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return int64(info[unix.SK_MEMINFO_RMEM_ALLOC]) + int64(info[unix.SK_MEMINFO_WMEM_QUEUED]) + int64(info[unix.SK_MEMINFO_FWD_ALLOC])
}

func queued(fd int, queue uintptr) int {
	var bytes int32
	_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), queue, uintptr(unsafe.Pointer(&bytes)))
	return int(bytes)
}

func unsentBytes(fd int) int { return queued(fd, unix.SIOCOUTQNSD) }

func unreadBytes(fd int) int { return queued(fd, unix.SIOCINQ) }

// isBlocked reports whether output waits although none is on its way, so the peer has no room for it.
func isBlocked(fd int) bool {
	unsent := unsentBytes(fd)
	return unsent > 0 && unsent == queued(fd, unix.SIOCOUTQ)
}

// reset aborts a connection and frees its buffers, and leaves the descriptor to its owner. That is
// what connect(2) does for AF_UNSPEC. Where it is refused, the buffers go when the owner closes.
func reset(fd int) {
	address := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&address)), unsafe.Sizeof(address))
	if errno != 0 {
		_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		_ = unix.Shutdown(fd, unix.SHUT_RDWR)
	}
}

func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

func closeDescriptor(fd int) { _ = unix.Close(fd) }

const (
	// leastSegments is how many of the largest packets a capped buffer holds. A peer whose packet does not
	// fit into the window would wait for a timer each time.
	leastSegments = 3
	// mostRestoredBytes is the largest buffer that a process may set, by the default of net.core.rmem_max.
	// The kernel would not grow a buffer to its former size by itself.
	mostRestoredBytes = 416 << 10
	// distantMicros is the round trip from which a peer gets no cap. It would need seconds to regain its
	// speed after a dropped packet, and TCP's slow start leaves time to measure its socket.
	distantMicros = 3000
)

// capFor returns the cap nearest to the wanted one for a socket with the given buffer, or 0 for none.
// On loopback, the packets need the whole buffer.
func capFor(info *unix.TCPInfo, buffer, wanted int) int {
	bytes := max(wanted, leastSegments*int(info.Advmss))
	if bytes >= min(buffer, usualReceiveBytes) || buffer > mostRestoredBytes || info.Min_rtt >= distantMicros {
		return 0
	}
	return bytes
}

// capReceive lowers a receive buffer, or returns nil. Before Linux 5.14 it always does the latter,
// since the kernel would never tune that buffer again.
func capReceive(fd, bytes int) *receiveSizes {
	info, infoErr := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	_, lockErr := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
	buffer, bufferErr := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
	window, windowErr := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP)
	if cmp.Or(infoErr, lockErr, bufferErr, windowErr) != nil {
		return nil
	}
	bytes = capFor(info, buffer, bytes)
	if bytes == 0 {
		return nil
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, bytes/2) // the kernel doubles it
	return &receiveSizes{buffer, window}
}

// restoreReceive undoes capReceive, and lets the kernel tune the buffer again.
func restoreReceive(fd int, before *receiveSizes) {
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, before.buffer/2)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, before.window)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0)
}
