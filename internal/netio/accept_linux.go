package netio

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file accepts connections in a loop's own Wait. A client may connect for each call, so every
// system call counts.

// A listeningSocket is a listener that a loop polls. Linux copies its TCP options to each connection
// when that is established, so they are set here once.
type listeningSocket struct {
	fd               int
	unix             bool
	keepAliveSeconds int // as set on it; -1: no option is set yet
	// inherited says that all connections in the backlog have the listener's present options.
	inherited bool
}

// Accept takes over the listeners: it closes them and polls duplicates of their descriptors.
func (p *epoll) Accept(listeners []net.Listener, by *Acceptor) error {
	p.acceptor, by.adopt = by, adopt
	for _, listener := range listeners {
		fd, err := duplicate(listener)
		if err != nil {
			return fmt.Errorf("cannot use the listener on %s: %w", listener.Addr(), err)
		}
		_, isUnix := listener.Addr().(*net.UnixAddr)
		p.listeners = append(p.listeners, &listeningSocket{fd: fd, unix: isUnix, keepAliveSeconds: -1})
	}
	return p.watchListeners()
}

// adopt takes over a connection from the Go runtime, or returns nil and leaves it as it was.
func adopt(nc net.Conn, keepAliveSeconds int) Transport {
	if tc, isTLS := nc.(*tls.Conn); isTLS {
		return newTLSSocket(tc, keepAliveSeconds)
	}
	if s := newSocket(nc, keepAliveSeconds); s != nil {
		return s
	}
	return nil
}

// newSocket takes over the descriptor of a TCP connection. It returns nil if there is none to spare.
func newSocket(nc net.Conn, keepAliveSeconds int) *socket {
	tcp, isTCP := nc.(*net.TCPConn)
	if !isTCP {
		return nil
	}
	fd, err := duplicate(tcp)
	if err != nil {
		return nil
	}
	setTCPOptions(fd, keepAliveSeconds)
	peer, _ := tcp.RemoteAddr().(*net.TCPAddr)
	return &socket{fd: fd, loopback: peer != nil && peer.IP.IsLoopback()}
}

// duplicate takes over the descriptor of a listener or a connection from the Go runtime, whose own
// poller would wake up for every event.
func duplicate(original io.Closer) (fd int, err error) {
	raw, err := original.(syscall.Conn).SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := raw.Control(func(descriptor uintptr) {
		fd, err = unix.FcntlInt(descriptor, unix.F_DUPFD_CLOEXEC, 0)
	})
	if controlErr != nil {
		return 0, controlErr
	}
	if err != nil {
		return 0, err
	}
	_ = original.Close() // a shutdown may have closed it already; fd must not be lost over that
	return fd, nil
}

func (p *epoll) watchListeners() error {
	p.resting = time.Time{}
	for i, l := range p.listeners {
		if err := p.watch(l.fd, unix.EPOLLIN); err != nil {
			for _, watched := range p.listeners[:i] {
				changeWatch(p.fd, watched.fd, 0)
			}
			return err
		}
	}
	return nil
}

// rest stops accepting for a while.
func (p *epoll) rest(err error) {
	p.acceptor.Rests(err)
	p.resting = time.Now().Add(AcceptPause)
}

func (p *epoll) StopAccepting() {
	for _, l := range p.listeners {
		unwatch(p.fd, l.fd)
		unix.Close(l.fd)
	}
	p.listeners = nil
}

// acceptOn accepts the connections that wait on a listener. After an error that a retry would only repeat, accepting pauses.
func (p *epoll) acceptOn(fd int) {
	listener := p.listeners[slices.IndexFunc(p.listeners, func(l *listeningSocket) bool { return l.fd == fd })]
	for range maxAccepts {
		t, errno := listener.accept(p.acceptor.KeepAliveSeconds())
		switch errno {
		case 0:
			p.acceptor.Take(t)
		case unix.EAGAIN, unix.EINTR, unix.ECONNABORTED:
		default:
			for _, l := range p.listeners {
				changeWatch(p.fd, l.fd, 0)
			}
			p.rest(errno)
			return
		}
		if listener.isEmpty() {
			listener.inherited = true
			return
		}
	}
}

// accept returns the next connection, with its TCP options set.
func (l *listeningSocket) accept(keepAliveSeconds int) (*socket, syscall.Errno) {
	if !l.unix && keepAliveSeconds != l.keepAliveSeconds {
		setTCPOptions(l.fd, keepAliveSeconds)
		l.keepAliveSeconds, l.inherited = keepAliveSeconds, false
	}
	var peer unix.RawSockaddrAny
	size := uint32(unix.SizeofSockaddrAny)
	fd, _, errno := syscall.RawSyscall6(unix.SYS_ACCEPT4, uintptr(l.fd), uintptr(unsafe.Pointer(&peer)),
		uintptr(unsafe.Pointer(&size)), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
	if errno != 0 {
		return nil, errno
	}
	if !l.unix && !l.inherited {
		setTCPOptions(int(fd), keepAliveSeconds)
	}
	return &socket{fd: int(fd), unix: l.unix, loopback: isLoopback(&peer)}, 0
}

// isEmpty reports whether no connection waits. Asking costs much less than an accept that fails,
// for which Linux makes a socket and destroys it again.
func (l *listeningSocket) isEmpty() bool {
	question := unix.PollFd{Fd: int32(l.fd), Events: unix.POLLIN}
	var noWait unix.Timespec
	ready, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&question)), 1,
		uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	return errno == 0 && ready == 0
}

func isLoopback(address *unix.RawSockaddrAny) bool {
	switch address.Addr.Family {
	case unix.AF_INET:
		return netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(address)).Addr).IsLoopback()
	case unix.AF_INET6:
		return netip.AddrFrom16((*unix.RawSockaddrInet6)(unsafe.Pointer(address)).Addr).IsLoopback()
	}
	return false
}
