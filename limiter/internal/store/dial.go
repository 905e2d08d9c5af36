package store

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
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
	if !o.TLS && o.TLSConfig == nil {
		return dialer.DialContext(ctx, o.Network, addr)
	}
	config := &tls.Config{}
	if o.TLSConfig != nil {
		config = o.TLSConfig.Clone()
	}
	secure := &tls.Dialer{NetDialer: dialer, Config: config}
	if config.ServerName != "" || o.Network != "tcp" {
		return secure.DialContext(ctx, o.Network, addr)
	}
	config.ServerName = serverName(addr, o.Addrs)
	conn, err := secure.DialContext(ctx, o.Network, addr)
	host, _, _ := net.SplitHostPort(addr)
	if _, wrongName := errors.AsType[x509.HostnameError](err); !wrongName || host == config.ServerName {
		return conn, err
	}
	// A certificate for the announced address is as good as one for the URL's name.
	secure.Config = config.Clone()
	secure.Config.ServerName = host
	if verify := config.VerifyConnection; verify != nil {
		secure.Config.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = host // which crypto/tls leaves empty for an address
			return verify(state)
		}
	}
	conn, errByAddress := secure.DialContext(ctx, o.Network, addr)
	if errByAddress != nil {
		return nil, fmt.Errorf("%w; %w", err, errByAddress)
	}
	return conn, nil
}

// serverName returns the name to expect of the certificate at addr. Clusters and Sentinels mostly
// announce IP addresses, while certificates mostly have names: an announced IP address is checked
// against the URL's host if that is a name.
func serverName(addr string, seeds []string) string {
	host, _, _ := net.SplitHostPort(addr)
	first, _, _ := net.SplitHostPort(seeds[0])
	if isIP(host) && !isIP(first) && !slices.Contains(seeds, addr) {
		return first
	}
	return host
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
