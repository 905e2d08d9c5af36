package netio

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file is the front end for Linux: every loop has an epoll instance and makes raw system calls. The package documentation
// explains why that is safe.

func init() { newPollers[Epoll] = newEpoll }

const (
	// maxEvents is how many ready connections one wait can return. The next wait returns the rest.
	maxEvents = 512
	// maxAccepts is how many connections are accepted in one pass, so that a flood of new ones doesn't hold up the others.
	// Accepting this many takes some 0.3 ms.
	maxAccepts = 16
)

// epoll is the poller of a loop.
type epoll struct {
	fd        int
	eventFD   int // Wake makes it readable
	events    [maxEvents]unix.EpollEvent
	handles   []Handle // by descriptor
	acceptor  *Acceptor
	listeners []*listeningSocket
	accepting atomic.Bool // Wait is accepting connections, and will return without waiting again
	resting   time.Time   // when accepting resumes; zero: it is not paused
}

func newEpoll() (Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create1: %w", err)
	}
	eventFD, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	p := &epoll{fd: fd, eventFD: eventFD}
	if err := p.watch(eventFD, unix.EPOLLIN); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// watch adds a descriptor to the epoll instance. It fails if the kernel's limit on watches or memory is reached.
func (p *epoll) watch(fd int, events uint32) error {
	err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)})
	if err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// unwatch removes a descriptor from an epoll instance. Closing it is not enough: events go on while
// any copy is open, and a child process has one between fork and exec.
func unwatch(epoll, fd int) {
	_ = unix.EpollCtl(epoll, unix.EPOLL_CTL_DEL, fd, nil) // fails only if it is not watched
}

func (p *epoll) Add(t Transport, handle Handle) error {
	s := socketOf(t)
	if s == nil {
		t.(*stream).start(handle)
		return nil
	}
	if err := p.watch(s.fd, unix.EPOLLIN); err != nil {
		return err
	}
	for len(p.handles) <= s.fd {
		p.handles = append(p.handles, nil)
	}
	p.handles[s.fd] = handle
	s.epoll = p.fd
	if secure, isTLS := t.(*tlsSocket); isTLS {
		secure.handle = handle
		handle.Announce() // the handshake may have read input too
	}
	return nil
}

// socketOf returns the socket of a transport, or nil if goroutines serve it.
func socketOf(t Transport) *socket {
	switch t := t.(type) {
	case *socket:
		return t
	case *tlsSocket:
		return t.socket
	}
	return nil
}

func (p *epoll) Remove(t Transport) {
	if s := socketOf(t); s != nil {
		p.handles[s.fd] = nil
		unwatch(p.fd, s.fd)
	}
}

func (p *epoll) Wait(ready []Handle, timeout time.Duration, idle bool) []Handle {
	if !p.resting.IsZero() {
		if time.Now().After(p.resting) {
			if err := p.watchListeners(); err != nil {
				p.rest(err)
			}
		}
		timeout = min(timeout, AcceptPause)
	}
	for _, event := range p.events[:p.poll(timeout, idle)] {
		fd := int(event.Fd)
		switch {
		case fd < len(p.handles) && p.handles[fd] != nil:
			ready = append(ready, p.handles[fd])
		case fd == p.eventFD:
			var count [8]byte
			_, _ = rawRead(p.eventFD, count[:]) // EAGAIN at worst
		default:
			p.accepting.Store(true)
			p.acceptOn(fd)
			p.accepting.Store(false)
		}
	}
	return ready
}

// poll waits for events and returns how many there are. A busy loop waits in a raw system call. An idle one gives its processor
// back to the scheduler, and so takes some microseconds longer to return.
func (p *epoll) poll(timeout time.Duration, idle bool) int {
	if !idle {
		timeout = min(timeout, IdleAfter)
	}
	var n uintptr
	var errno syscall.Errno
	if idle {
		n, errno = p.pollIdle(timeout)
	} else {
		n, _, errno = syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.events[0])),
			maxEvents, uintptr(timeout.Milliseconds()), 0, 0)
	}
	if errno != 0 {
		if errno != unix.EINTR {
			panic(fmt.Sprintf("netio: epoll_wait: %v", errno))
		}
		return 0
	}
	return int(n)
}

// pollIdle waits for an event or for the whole timeout. The kernel never restarts epoll_pwait after
// a signal, and the Go runtime sends signals to preempt goroutines.
func (p *epoll) pollIdle(timeout time.Duration) (uintptr, syscall.Errno) {
	deadline := time.Now().Add(timeout)
	for {
		n, _, errno := syscall.Syscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd),
			uintptr(unsafe.Pointer(&p.events[0])), maxEvents, uintptr(timeout.Milliseconds()), 0, 0)
		if errno != unix.EINTR {
			return n, errno
		}
		timeout = max(time.Until(deadline), 0) + time.Millisecond - 1 // rounded up
	}
}

func (p *epoll) Wake() {
	if p.accepting.Load() { // as when a loop hands a new connection to itself
		return
	}
	one := [8]byte{0: 1}
	_, _ = rawWrite(p.eventFD, one[:]) // EAGAIN at worst: it is readable already
}

func (p *epoll) Close() {
	unix.Close(p.fd)
	unix.Close(p.eventFD)
}
