//go:build unix

package store

import (
	"io"
	"net"
	"os"
	"syscall"
)

func systemSocket(conn net.Conn) *socket {
	if system, ok := conn.(syscall.Conn); ok {
		if raw, err := system.SyscallConn(); err == nil {
			d := &descriptor{Conn: conn, raw: raw, in: newTransfer("read", sysRead), out: newTransfer("write", sysWrite)}
			return &socket{Conn: d, direct: d}
		}
	}
	return &socket{Conn: conn}
}

// A descriptor is a connection that makes its own system calls. Of these, only Read heeds a deadline.
type descriptor struct {
	net.Conn
	raw     syscall.RawConn
	in, out *transfer
}

func (d *descriptor) Read(b []byte) (int, error) {
	d.in.bytes = b
	return d.in.result(d.raw.Read(d.in.attempt))
}

func (d *descriptor) TryRead(b []byte) (int, error) {
	d.in.bytes = b
	return d.in.result(d.raw.Control(d.in.call))
}

func (d *descriptor) TryWrite(b []byte) (int, error) {
	d.out.bytes = b
	return d.out.result(d.raw.Control(d.out.call))
}

func (d *descriptor) Peek() (unread, ended bool) {
	_ = d.raw.Control(func(fd uintptr) { // fails if the connection is closed
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		unread, ended = n > 0, n <= 0 && (err == nil || err == syscall.ECONNRESET)
	})
	return unread, ended
}

// A transfer is the system call for one direction. It holds the call's argument and results, since a closure
// for each call would be allocated.
type transfer struct {
	name    string
	call    func(fd uintptr)
	attempt func(fd uintptr) (done bool) // is call, and reports whether the socket was ready

	bytes []byte
	n     int
	err   error
}

func newTransfer(name string, call func(fd int, b []byte) (int, error)) *transfer {
	t := &transfer{name: name}
	t.call = func(fd uintptr) {
		for t.err = syscall.EINTR; t.err == syscall.EINTR; {
			t.n, t.err = call(int(fd), t.bytes)
		}
	}
	t.attempt = func(fd uintptr) bool {
		t.call(fd)
		return t.err != syscall.EAGAIN
	}
	return t
}

// result ends a transfer, for which the RawConn has returned err.
func (t *transfer) result(err error) (int, error) {
	wanted := len(t.bytes)
	t.bytes = nil
	switch {
	case err != nil:
		return 0, err
	case t.err == syscall.EAGAIN:
		return 0, nil
	case t.err != nil:
		return 0, os.NewSyscallError(t.name, t.err)
	case t.n == 0 && wanted > 0:
		return 0, io.EOF
	}
	return t.n, nil
}
