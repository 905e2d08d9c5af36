package store

import (
	"context"
	"crypto/tls"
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
)

// connect returns a connection to the server at addr, or to the master that the Sentinels name.
// Once made, it connects again by itself whenever it is used after a failure.
func (c *Client) connect(addr string) (rueidis.Client, error) {
	o := &c.options
	option := rueidis.ClientOption{
		InitAddress:         []string{addr},
		ForceSingleClient:   true,
		Username:            o.Username,
		Password:            o.Password,
		SelectDB:            o.DB,
		Dialer:              net.Dialer{Timeout: o.ConnectTimeout},
		DialCtxFn:           c.dial,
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

func (c *Client) dial(ctx context.Context, addr string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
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
	if config.ServerName == "" && o.Network == "tcp" {
		config.ServerName = serverName(addr, o.Addrs)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, o.Network, addr)
}

// serverName returns the name that the certificate at addr must have. Clusters and Sentinels mostly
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
