package fakenet

import (
	"net"
	"net/netip"
	"sync"
)

type listener struct {
	host    *Host
	address netip.AddrPort
	changed *sync.Cond
	backlog []*conn
	closed  bool
}

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, opError("accept", l.address, net.ErrClosed)
		}
		l.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return opError("close", l.address, net.ErrClosed)
	}
	l.close()
	return nil
}

func (l *listener) close() {
	delete(l.host.network.listeners, l.address)
	for _, c := range l.backlog {
		c.close()
	}
	l.backlog, l.closed = nil, true
	l.changed.Broadcast()
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }
