package rediscli

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/cellserver/cellserver/resp"
)

type connection struct {
	net.Conn
	in *bufio.Reader
}

func (o *options) address() (network, address string) {
	if o.socket != "" {
		return "unix", o.socket
	}
	return "tcp", net.JoinHostPort(o.host, o.port)
}

// dial connects. The timeout covers the connection's whole life.
func dial(o *options) (*connection, error) {
	dialer := &net.Dialer{}
	if o.timeout > 0 {
		dialer.Deadline = time.Now().Add(o.timeout)
	}
	connect := dialer.Dial
	if o.tls.enabled {
		config, err := o.tls.config()
		if err != nil {
			return nil, err
		}
		connect = (&tls.Dialer{NetDialer: dialer, Config: config}).Dial
	}
	conn, err := connect(o.address())
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(dialer.Deadline); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &connection{conn, bufio.NewReader(conn)}, nil
}

// do sends a command and reads its reply.
func (c *connection) do(words []string) (resp.Reply, error) {
	if _, err := c.Write(resp.AppendCommand(nil, words)); err != nil {
		return resp.Reply{}, err
	}
	return resp.ReadReply(c.in)
}

// reason words a network error as redis-cli does.
func reason(err error) string {
	if errors.Is(err, io.EOF) {
		return "Server closed the connection"
	}
	_, ofNetwork := errors.AsType[*net.OpError](err)
	if number, found := errors.AsType[syscall.Errno](err); found && ofNetwork {
		return strings.ToUpper(number.Error()[:1]) + number.Error()[1:]
	}
	return err.Error()
}
