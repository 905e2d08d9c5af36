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
			d := &descriptor{raw: raw, in: newTransfer("read", syscall.Read), out: newTransfer("write", syscall.Write)}
			return &socket{Conn: conn, direct: d}
		}
	}
	return &socket{Conn: conn}
}

// A descriptor is NonBlocking by system calls, which the connection's deadlines do not affect.
type descriptor struct {
	raw     syscall.RawConn
	in, out *transfer
}

func (d *descriptor) TryRead(b []byte) (int, error) { return d.in.try(d.raw, b) }

func (d *descriptor) TryWrite(b []byte) (int, error) { return d.out.try(d.raw, b) }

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
	name  string
	call  func(fd uintptr)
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
	return t
}

func (t *transfer) try(raw syscall.RawConn, b []byte) (int, error) {
	t.bytes = b
	err := raw.Control(t.call)
	t.bytes = nil
	switch {
	case err != nil:
		return 0, err
	case t.err == syscall.EAGAIN:
		return 0, nil
	case t.err != nil:
		return 0, os.NewSyscallError(t.name, t.err)
	case t.n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return t.n, nil
}
