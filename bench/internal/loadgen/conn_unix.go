//go:build unix

package loadgen

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// descriptor returns that of a connection, which is valid until the connection is closed.
func descriptor(c net.Conn) (fd int, err error) {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return 0, err
	}
	err = raw.Control(func(d uintptr) { fd = int(d) })
	return fd, err
}

// dial connects without the runtime's poller, whose threads would run on the server's core. The
// socket blocks, so read it only when it is ready.
func dial(address netip.AddrPort) (fd int, err error) {
	if fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0); err != nil {
		return 0, err
	}
	unix.CloseOnExec(fd)
	if err = unix.Connect(fd, &unix.SockaddrInet4{Addr: address.Addr().As4(), Port: int(address.Port())}); err != nil {
		closeNow(fd)
	}
	return fd, err
}

func closeNow(fd int) { unix.Close(fd) }

func readNow(fd int, p []byte) (int, error) {
	n, err := unix.Read(fd, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return max(n, 0), unlessBusy(err)
}

func writeNow(fd int, p []byte) (int, error) {
	n, err := unix.Write(fd, p)
	return max(n, 0), unlessBusy(err)
}

func unlessBusy(err error) error {
	if err == unix.EAGAIN || err == unix.EINTR {
		return nil
	}
	return err
}

// A poller finds the connections that have input. Trying to read each would lock sockets that the
// server is about to write to.
type poller []unix.PollFd

func (p *poller) add(fd int) { *p = append(*p, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}) }

func (p poller) poll() error {
	_, err := unix.Poll(p, 0)
	return unlessBusy(err)
}

func (p poller) ready(i int) bool { return p[i].Revents != 0 }

// wait sleeps until a connection has input, for at most d. Poll cannot wait for less than a
// millisecond, and ppoll is not on every Unix.
func (p poller) wait(d time.Duration) error {
	var set unix.FdSet
	highest := 0
	for _, one := range p {
		if highest = max(highest, int(one.Fd)); highest >= 8*int(unsafe.Sizeof(set)) {
			return errors.New("too many connections for a generator that sleeps")
		}
		set.Set(int(one.Fd))
	}
	timeout := unix.NsecToTimeval(int64(d))
	_, err := unix.Select(highest+1, &set, nil, nil, &timeout)
	return unlessBusy(err)
}
