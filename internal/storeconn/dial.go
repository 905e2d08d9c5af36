package storeconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Dial connects to one of the target's addresses, or to one that the store has announced. A rediss://
// URL turns TLS on, and so does a given configuration, which may be nil.
func (t *Target) Dial(ctx context.Context, dialer *net.Dialer, addr string, given *tls.Config) (net.Conn, error) {
	open := func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, t.Network, addr) }
	return t.DialOver(ctx, dialer.Timeout, addr, given, open)
}

// DialOver is [Target.Dial] over the sockets that open returns, of which the connection uses the last. Each
// attempt, with its TLS handshake, may take timeout, or any time if that is 0.
func (t *Target) DialOver(
	ctx context.Context, timeout time.Duration, addr string, given *tls.Config, open func(context.Context) (net.Conn, error),
) (net.Conn, error) {
	dial := func(config *tls.Config) (net.Conn, error) { return dialOnce(ctx, timeout, config, open) }
	if !t.TLS && given == nil {
		return dial(nil)
	}
	config := cmp.Or(given, &tls.Config{}).Clone()
	if config.ServerName != "" || t.Network != "tcp" {
		config.ServerName = cmp.Or(config.ServerName, addr)
		return dial(config)
	}
	config.ServerName = serverName(addr, t.Addrs)
	conn, err := dial(config)
	host, _, _ := net.SplitHostPort(addr)
	if _, wrongName := errors.AsType[x509.HostnameError](err); !wrongName || host == config.ServerName {
		return conn, err
	}
	// A certificate for the announced address is as good as one for the URL's name.
	byAddress := config.Clone()
	byAddress.ServerName = host
	if verify := config.VerifyConnection; verify != nil {
		byAddress.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = host // which crypto/tls leaves empty for an address
			return verify(state)
		}
	}
	conn, errByAddress := dial(byAddress)
	if errByAddress != nil {
		return nil, fmt.Errorf("%w; %w", err, errByAddress)
	}
	return conn, nil
}

// dialOnce uses TLS unless config is nil.
func dialOnce(
	ctx context.Context, timeout time.Duration, config *tls.Config, open func(context.Context) (net.Conn, error),
) (net.Conn, error) {
	if timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	conn, err := open(ctx)
	if err != nil || config == nil {
		return conn, err
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// dialNode is Dial that accepts a certificate for the URL's host at an announced name too. CLUSTER NODES
// lists names also where clients are sent to IP addresses, so the certificate may lack them.
func (t *Target) dialNode(ctx context.Context, dialer *net.Dialer, addr string, given *tls.Config) (net.Conn, error) {
	conn, err := t.Dial(ctx, dialer, addr, given)
	if _, wrongName := errors.AsType[x509.HostnameError](err); !wrongName || slices.Contains(t.Addrs, addr) {
		return conn, err
	}
	config := cmp.Or(given, &tls.Config{}).Clone()
	first, _, _ := net.SplitHostPort(t.Addrs[0])
	config.ServerName = cmp.Or(config.ServerName, first)
	if conn, errByURL := t.Dial(ctx, dialer, addr, config); errByURL == nil {
		return conn, nil
	}
	return nil, err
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
