package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file opens connections to a node that is given by its ID.

// nextAddressAfter is how long one address of a node is tried alone, before the next is tried as well.
const nextAddressAfter = 50 * time.Millisecond

// open connects to the bus at an address, whoever answers there.
func (m *Member) open(ctx context.Context, at *cluster.Node) (*knownConn, error) {
	dialed, err := m.options.Dial(ctx, at)
	if err != nil {
		return nil, err
	}
	conn := m.conns.add(dialed, false)
	_, self := m.Map()
	if _, err := conn.Write(append([]byte{firstByte}, self...)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// openChecked is handshake for a caller that wants only the node with at's ID.
func (m *Member) openChecked(ctx context.Context, at *cluster.Node) (*link, *greeting, error) {
	l, a, err := m.handshake(ctx, at)
	if err != nil {
		return nil, nil, err
	}
	if err = cmp.Or(m.checkReached(at, a), a.err()); err == nil {
		err = l.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = l.Close()
		return nil, nil, err
	}
	return l, a.From, nil
}

// addressesOf returns a function that says where to look for a node, by what is known when it is called.
func (m *Member) addressesOf(to *cluster.Node) func() []cluster.Node {
	return func() []cluster.Node { return m.book.candidates(to) }
}

// dialLink opens a link to a node, at whichever of its addresses it answers first.
func (m *Member) dialLink(ctx context.Context, to *cluster.Node) (*link, error) {
	return firstOf(ctx, m.addressesOf(to), nextAddressAfter, func(ctx context.Context, at *cluster.Node) (*link, error) {
		l, _, err := m.openChecked(ctx, at)
		return l, err
	})
}

// dialRaft connects raft to the node with an ID.
func (m *Member) dialRaft(ctx context.Context, id string) (net.Conn, error) {
	to := m.find(id)
	if to == nil {
		return nil, fmt.Errorf("node %s is unknown", id)
	}
	return firstOf(ctx, m.addressesOf(to), nextAddressAfter, func(ctx context.Context, at *cluster.Node) (net.Conn, error) {
		l, _, err := m.openChecked(ctx, at)
		if err != nil {
			return nil, err
		}
		// The first greeting can't ask for this, since the peer's release may take a further request.
		a, err := l.ask(ctx, &request{Hello: true, From: m.greeting(l, id), Raft: true})
		if err == nil {
			err = cmp.Or(a.err(), l.SetDeadline(time.Time{}))
		}
		if err != nil {
			_ = l.Close()
			return nil, err
		}
		return l.Conn, nil
	})
}

// Connect opens a connection that is not part of the bus, such as one for replication, and guarantees
// that it leads to the node of this cluster with at's ID. It calls dial with the address to use. If
// another node is at the address, the error wraps ErrWrongNode.
func (m *Member) Connect(ctx context.Context, at *cluster.Node, dial func(at *cluster.Node) (net.Conn, error)) (net.Conn, error) {
	l, peer, err := m.openChecked(ctx, at)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	// The bus has proved only one of the two ports, and dial may use the other.
	if at.Port != at.TLSPort && (at.Port != peer.Node.Port || at.TLSPort != peer.Node.TLSPort) {
		return nil, fmt.Errorf("node %.8q has changed its ports", at.ID)
	}
	return dialBeside(ctx, l, at, dial)
}

// Reach is Connect at any address where the bus would look for a node of the map. If none leads to the
// node, the error is that of the address in the map, since the others may be outdated.
func (m *Member) Reach(ctx context.Context, to *cluster.Node, dial func(context.Context, *cluster.Node) (net.Conn, error)) (net.Conn, error) {
	var errAtMapAddress error // read only when all attempts have ended
	conn, err := firstOf(ctx, m.addressesOf(to), nextAddressAfter, func(ctx context.Context, at *cluster.Node) (net.Conn, error) {
		conn, err := m.Connect(ctx, at, func(at *cluster.Node) (net.Conn, error) { return dial(ctx, at) })
		if at.Host == to.Host && at.Port == to.Port && at.TLSPort == to.TLSPort {
			errAtMapAddress = err
		}
		return conn, err
	})
	if err != nil {
		return nil, cmp.Or(errAtMapAddress, err)
	}
	return conn, nil
}

// dialBeside opens a second connection to the process at the other end of a checked link. If that
// process still answers on the link afterwards, it has held the address all the time. So the second
// connection needs no handshake, which a restricted ACL user could not perform.
func dialBeside(ctx context.Context, l *link, at *cluster.Node, dial func(at *cluster.Node) (net.Conn, error)) (net.Conn, error) {
	resolved := *at
	if host, _, err := net.SplitHostPort(l.RemoteAddr().String()); err == nil {
		resolved.Host = host // a name may resolve differently the next time
	}
	conn, err := dial(&resolved)
	if err != nil {
		return nil, err
	}
	a, err := l.ask(ctx, &request{Hello: true})
	if err == nil && (a.ID != at.ID || a.IsAlone) {
		err = fmt.Errorf("%w: node %.8q was reset", ErrWrongNode, at.ID)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// firstOf returns the first result that try yields for any of the nodes. It starts the next attempt
// when one fails or after the delay, so one that hangs does not use up the time of the others. It asks for
// the nodes each time, because a node that has moved may tell its address while the old one is tried.
// Results that come too late are closed if they can be.
func firstOf[T any](ctx context.Context, nodes func() []cluster.Node, delay time.Duration, try func(context.Context, *cluster.Node) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	succeeded, failed, done := make(chan T), make(chan error), make(chan struct{})
	defer close(done)
	attempt := func(n cluster.Node) {
		result, err := try(ctx, &n)
		if err != nil {
			select {
			case failed <- err:
			case <-done:
			}
			return
		}
		select {
		case succeeded <- result:
		case <-done:
			if late, ok := any(result).(io.Closer); ok {
				_ = late.Close()
			}
		}
	}
	var tried []cluster.Node
	var failures []string
	for {
		for _, n := range nodes() {
			if !slices.ContainsFunc(tried, func(was cluster.Node) bool { return was.ID == n.ID && was.IsAt(&n) }) {
				tried = append(tried, n)
				go attempt(n)
				break
			}
		}
		if len(failures) == len(tried) {
			var none T
			return none, errors.New(cmp.Or(strings.Join(failures, "; "), "no address is known"))
		}
		select {
		case result := <-succeeded:
			return result, nil
		case err := <-failed:
			failures = append(failures, err.Error())
		case <-time.After(delay):
		}
	}
}
