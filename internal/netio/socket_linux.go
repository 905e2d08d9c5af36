package netio

import (
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A socket is the transport of a connection that a loop serves itself.
type socket struct {
	fd       int
	unix     bool
	loopback bool // the peer has a loopback address
	epoll    int  // the instance that watches it
}

// setTCPOptions sets the options of a connection or a listener. Both work without them too.
func setTCPOptions(fd, keepAliveSeconds int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, min(keepAliveSeconds, 1))
	if keepAliveSeconds > 0 {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepAliveSeconds)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, probeInterval(keepAliveSeconds))
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveProbes)
	}
}

func (t *socket) Read(p []byte) (int, error) {
	n, errno := rawRead(t.fd, p)
	switch {
	case errno == unix.EAGAIN || errno == unix.EINTR:
		return 0, ErrWouldBlock
	case errno != 0:
		return 0, errno
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

func (t *socket) Write(p []byte) (n int, err error) {
	for n < len(p) {
		written, errno := rawWrite(t.fd, p[n:])
		switch {
		case errno == unix.EAGAIN:
			return n, ErrWouldBlock
		case errno == unix.EINTR:
		case errno != 0:
			return n, errno
		}
		n += written
	}
	return n, nil
}

// eventsOf are the events to poll for. The kernel always reports errors and hang-ups. EPOLLET makes it report them only once
// for a connection that waits for nothing.
var eventsOf = [...]uint32{ForInput: unix.EPOLLIN, ForRoom: unix.EPOLLOUT, ForInput | ForRoom: unix.EPOLLIN | unix.EPOLLOUT, ForNothing: unix.EPOLLET}

func (t *socket) Await(what Interest) { changeWatch(t.epoll, t.fd, eventsOf[what]) }

// changeWatch changes the events that an epoll instance reports for a descriptor, or removes the descriptor if there are none.
func changeWatch(epoll, fd int, events uint32) {
	operation := unix.EPOLL_CTL_MOD
	if events == 0 {
		operation = unix.EPOLL_CTL_DEL
	}
	if err := unix.EpollCtl(epoll, operation, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)}); err != nil {
		panic(fmt.Sprintf("netio: epoll_ctl on a watched descriptor: %v", err))
	}
}

func (t *socket) Refuse(reply string) {
	_, _ = rawWrite(t.fd, []byte(reply)) // a new socket has room for it; a dead one doesn't matter
	t.Close()
}

func (t *socket) HasLeft() bool {
	fds := []unix.PollFd{{Fd: int32(t.fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0
}

// Close never blocks, since SO_LINGER is not set.
func (t *socket) Close() { _, _, _ = syscall.RawSyscall(unix.SYS_CLOSE, uintptr(t.fd), 0, 0) }

func (t *socket) Release() (net.Conn, error) {
	unwatch(t.epoll, t.fd) // it would go on, since the connection stays open
	file := os.NewFile(uintptr(t.fd), "socket")
	defer file.Close() // FileConn has a descriptor of its own
	return net.FileConn(file)
}

// Descriptor returns that of Describe, without a system call.
func (t *socket) Descriptor() int { return t.fd }

func (t *socket) IsUnix() bool { return t.unix }

func (t *socket) isLoopback() bool { return t.loopback }

func (t *socket) Describe() (peer, local string, fd int) {
	peerAddress, _ := unix.Getpeername(t.fd)
	localAddress, _ := unix.Getsockname(t.fd)
	return formatAddress(peerAddress), formatAddress(localAddress), t.fd
}

func formatAddress(address unix.Sockaddr) string {
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return (&net.TCPAddr{IP: a.Addr[:], Port: a.Port}).String()
	case *unix.SockaddrInet6:
		return (&net.TCPAddr{IP: a.Addr[:], Port: a.Port}).String()
	case *unix.SockaddrUnix:
		return a.Name + ":0"
	}
	return ""
}

func rawRead(fd int, p []byte) (int, syscall.Errno) { return rawIO(unix.SYS_READ, fd, p) }

func rawWrite(fd int, p []byte) (int, syscall.Errno) { return rawIO(unix.SYS_WRITE, fd, p) }

func rawIO(call uintptr, fd int, p []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
