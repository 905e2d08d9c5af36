package store

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/redis/rueidis"
)

const (
	bufferBytes = 64 << 10 // for reading and for writing; a full batch nearly fits

	// keepAlive is how often rueidis looks whether a connection still answers.
	keepAlive = time.Second
)

// connect returns a connection to the server at addr. Once made, it connects again by itself whenever
// it is used after a failure. Its sockets join the set.
func (c *Client) connect(addr string, sockets *socketSet) (rueidis.Client, error) {
	return c.connectTo(func() (string, error) { return addr, nil }, sockets)
}

// connectTo is connect for a server that may move: find is asked before each attempt.
func (c *Client) connectTo(find func() (addr string, err error), sockets *socketSet) (rueidis.Client, error) {
	option := c.clientOption(find, sockets)
	option.Username, option.Password, option.SelectDB = c.options.Username, c.options.Password, c.options.DB
	option.ClientName = clientName
	conn, err := c.newConnection(option)
	if err == nil {
		c.login.worked.Store(true)
	}
	return conn, err
}

func (c *Client) connectToSentinel(addr string) (rueidis.Client, error) {
	option := c.clientOption(func() (string, error) { return addr, nil }, new(socketSet))
	option.Username, option.Password = c.options.SentinelUsername, c.options.SentinelPassword
	return c.newConnection(option)
}

func (c *Client) clientOption(find func() (string, error), sockets *socketSet) rueidis.ClientOption {
	dial := func(ctx context.Context, _ string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
		addr, err := find()
		if err != nil {
			return nil, err
		}
		conn, err := c.dial(ctx, addr, dialer)
		if err != nil {
			sockets.hungUp.Store(nil)
			sockets.lost.Store(true)
			return nil, err
		}
		return sockets.add(conn, addr), nil
	}
	return rueidis.ClientOption{
		InitAddress:         []string{"unused"}, // dial has the address
		ForceSingleClient:   true,
		Dialer:              net.Dialer{Timeout: c.options.ConnectTimeout, KeepAlive: keepAlive},
		DialCtxFn:           dial,
		ConnWriteTimeout:    c.options.DeadTimeout,
		ClientSetInfo:       rueidis.DisableClientSetInfo,
		DisableCache:        true,
		DisableRetry:        true,
		AlwaysPipelining:    true, // otherwise a context's deadline closes the connection
		PipelineMultiplex:   -1,   // one connection
		RingScaleEachConn:   6,    // a batch takes one place in the ring, so it never fills
		ReadBufferEachConn:  bufferBytes,
		WriteBufferEachConn: bufferBytes,
	}
}

func (c *Client) newConnection(option rueidis.ClientOption) (rueidis.Client, error) {
	conn, err := rueidis.NewClient(option)
	if err != nil {
		if conn != nil {
			conn.Close()
		}
		c.login.noteFailure(err)
		return nil, err
	}
	return conn, nil
}

func (c *Client) dial(ctx context.Context, addr string, dialer *net.Dialer) (net.Conn, error) {
	o := &c.options
	if o.Dial != nil {
		return o.Dial(addr)
	}
	return o.Target.Dial(ctx, dialer, addr, o.TLSConfig)
}
