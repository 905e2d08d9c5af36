package netio

import (
	"errors"
	"net"
	"time"
)

// AcceptPause is how long accepting pauses after an error such as too many open files, because an immediate retry would fail
// again.
const AcceptPause = 100 * time.Millisecond

// acceptOn accepts connections until the listener is closed.
func (a *Acceptor) acceptOn(listener net.Listener, take func(nc net.Conn)) {
	for {
		nc, err := listener.Accept()
		switch {
		case err == nil:
			take(nc)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			a.Rests(err)
			time.Sleep(AcceptPause)
		}
	}
}

// takeStream passes on a connection that is served by goroutines.
func (a *Acceptor) takeStream(nc net.Conn) { a.Take(newStream(nc, a.KeepAliveSeconds())) }

// AcceptConns accepts connections until the listeners are closed, and passes them to take instead of
// Take. It needs no loop.
func (a *Acceptor) AcceptConns(listeners []net.Listener, take func(nc net.Conn)) {
	for _, listener := range listeners {
		go a.acceptOn(listener, func(nc net.Conn) {
			setKeepAlive(nc, a.KeepAliveSeconds())
			take(nc)
		})
	}
}

// Transport turns a connection from AcceptConns into one for the front end whose poller has this
// Acceptor. The caller must not have read from it.
func (a *Acceptor) Transport(nc net.Conn) Transport {
	if a.adopt != nil {
		if t := a.adopt(nc, a.KeepAliveSeconds()); t != nil {
			return t
		}
	}
	return newStream(nc, a.KeepAliveSeconds())
}
