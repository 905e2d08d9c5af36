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

	// sentinelRefresh is how often the Sentinels are asked for the master, in case the
	// announcement of a failover was missed.
	sentinelRefresh = time.Second

	// keepAlive is how often rueidis looks whether a connection still answers. Without it, rueidis
	// would wait for a silent Sentinel forever.
	keepAlive = time.Second
)

// connect returns a connection to the server at addr, or to the master that the Sentinels name.
// Once made, it connects again by itself whenever it is used after a failure. Its sockets join the
// set, except for those to Sentinels.
func (c *Client) connect(addr string, sockets *socketSet) (rueidis.Client, error) {
	o := &c.options
	toSentinel := new(tls.Config) // a marker, which rueidis passes to dial
	dial := func(ctx context.Context, addr string, dialer *net.Dialer, marker *tls.Config) (net.Conn, error) {
		conn, err := c.dial(ctx, addr, dialer)
		if err != nil || marker == toSentinel {
			return conn, err
		}
		return sockets.add(conn), nil
	}
	option := rueidis.ClientOption{
		InitAddress:         []string{addr},
		ForceSingleClient:   true,
		Username:            o.Username,
		Password:            o.Password,
		SelectDB:            o.DB,
		Dialer:              net.Dialer{Timeout: o.ConnectTimeout, KeepAlive: keepAlive},
		DialCtxFn:           dial,
		ConnWriteTimeout:    o.DeadTimeout,
		ClientSetInfo:       rueidis.DisableClientSetInfo,
		DisableCache:        true,
		DisableRetry:        true,
		AlwaysPipelining:    true, // otherwise a context's deadline closes the connection
		PipelineMultiplex:   -1,   // one connection
		RingScaleEachConn:   6,    // a batch takes one place in the ring, so it never fills
		ReadBufferEachConn:  bufferBytes,
		WriteBufferEachConn: bufferBytes,
	}
	if o.MasterSet != "" {
		option.InitAddress = o.Addrs
		option.Sentinel = rueidis.SentinelOption{
			MasterSet:               o.MasterSet,
			Username:                o.SentinelUsername,
			Password:                o.SentinelPassword,
			Dialer:                  option.Dialer,
			TLSConfig:               toSentinel,
			TopologyRefreshInterval: sentinelRefresh,
		}
	}
	conn, err := rueidis.NewClient(option)
	if err != nil {
		if conn != nil {
			conn.Close()
		}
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
