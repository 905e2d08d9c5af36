package loadgen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// Access says how to connect to a server. The zero value is plain TCP and the default user.
type Access struct {
	TLS            *tls.Config
	User, Password string
}

// open makes the handshake and logs in. Afterwards the connection never blocks.
func (a Access) open(ctx context.Context, nc net.Conn) (c *conn, err error) {
	c = new(conn)
	if c.fd, err = descriptor(nc); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if err := nc.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return nil, err
	}
	stream := nc
	if a.TLS != nil {
		c.records = &records{Conn: nc}
		c.tls = tls.Client(c.records, a.TLS)
		if err := c.tls.Handshake(); err != nil {
			return nil, fmt.Errorf("TLS: %w", err)
		}
		stream = c.tls
	}
	// Any reply shows that the server has finished its part of the handshake.
	if words := a.greeting(); words != nil {
		reply, err := respclient.New(stream).Do(words...)
		if err := errors.Join(err, reply.Err()); err != nil {
			return nil, fmt.Errorf("%s: %w", words[0], err)
		}
	}
	if c.records != nil {
		c.records.detached = true
	}
	return c, nil
}

func (a Access) greeting() []string {
	switch {
	case a.User != "":
		return []string{"AUTH", a.User, a.Password}
	case a.Password != "":
		return []string{"AUTH", a.Password}
	case a.TLS != nil:
		return []string{"PING"}
	}
	return nil
}

// records is what package tls reads from and writes to: first the socket, and once it is detached,
// two buffers that conn fills and empties without blocking.
type records struct {
	net.Conn
	detached bool
	in, out  []byte
}

// errDrained is a timeout, the only error after which a tls.Conn can go on reading.
var errDrained = os.ErrDeadlineExceeded

func (r *records) Read(p []byte) (int, error) {
	if !r.detached {
		return r.Conn.Read(p)
	}
	if len(r.in) == 0 {
		return 0, errDrained
	}
	n := copy(p, r.in)
	r.in = r.in[n:]
	return n, nil
}

func (r *records) Write(p []byte) (int, error) {
	if !r.detached {
		return r.Conn.Write(p)
	}
	r.out = append(r.out, p...)
	return len(p), nil
}
