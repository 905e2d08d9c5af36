package loadgen

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// Reconnecting makes each call on a new connection, as PHP does by default, with so many connections
// at once. Before its call, a connection sends the commands of the handshake one by one, each of which
// must answer OK. The server's address must be one of IPv4. Access is not used, and the result has no
// latencies.
func (g *Generator) Reconnecting(ctx context.Context, connections, calls int, handshake ...[]string) (Result, error) {
	address, err := netip.ParseAddrPort(g.address)
	if err != nil || !address.Addr().Is4() {
		return Result{}, fmt.Errorf("%s is no IPv4 address with a port", g.address)
	}
	r := reconnecting{Generator: g, handshake: handshake, buffers: new(buffers)}
	defer func() {
		for _, c := range r.open {
			closeNow(c.fd)
		}
	}()
	if g.Connected != nil {
		g.Connected()
	}
	began := g.clock()
	for left := calls; left > 0 || len(r.open) > 0; {
		if left > 0 && len(r.open) < connections {
			left--
			err = r.connect(address)
		}
		if err := errors.Join(err, ctx.Err(), r.receive()); err != nil {
			return Result{}, err
		}
	}
	return Result{Calls: int64(calls), Elapsed: g.clock() - began}, g.checkTotals()
}

// reconnecting is the state of Generator.Reconnecting.
type reconnecting struct {
	*Generator
	handshake [][]string
	open      []*conn // answered counts the replies to the handshake and the call
	buffers   *buffers
}

func (r *reconnecting) connect(address netip.AddrPort) error {
	fd, err := dial(address)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	c := &conn{fd: fd}
	r.open = append(r.open, c)
	return r.send(c)
}

// send sends a connection's next command.
func (r *reconnecting) send(c *conn) error {
	if c.answered < len(r.handshake) {
		c.out = respclient.Append(c.out, r.handshake[c.answered]...)
	} else {
		c.out = r.calls.append(c.out, 1)
	}
	c.sentAt = r.clock()
	return c.flush()
}

// receive reads the replies that have arrived, and closes the connections whose call is answered.
func (r *reconnecting) receive() error {
	var sockets poller
	for _, c := range r.open {
		sockets.add(c.fd)
	}
	err := sockets.poll()
	open := r.open[:0]
	for i, c := range r.open {
		if sockets.ready(i) {
			err = errors.Join(err, r.read(c))
		} else if r.clock()-c.sentAt > replyTimeout {
			err = fmt.Errorf("no reply for %v", replyTimeout)
		}
		if c.answered > len(r.handshake) {
			closeNow(c.fd)
		} else {
			open = append(open, c)
		}
	}
	r.open = open
	return err
}

func (r *reconnecting) read(c *conn) error {
	in, err := c.read(r.buffers)
	if err != nil {
		return err
	}
	var n int
	if c.answered < len(r.handshake) {
		n, err = expect(in, []byte("+OK\r\n"))
	} else {
		n, err = r.replies.next(in)
	}
	c.in = append(c.in[:0], in[n:]...)
	if n == 0 {
		return err
	}
	c.answered++
	if c.answered > len(r.handshake) {
		return nil
	}
	return r.send(c)
}
