package storeconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/redis/rueidis"
)

// dialTimeout suits a person who waits, not a request.
const dialTimeout = 10 * time.Second

// openAttempts is how often Open connects to a server that closes the connection during the handshake.
// A standalone port may do so when the master hands over, and again when that node stops.
const openAttempts = 3

// Open connects a command-line tool to a server, a cluster or the master that Sentinels name. The
// password applies if the URL has none, and secure is as for [Target.Dial]. No error quotes the URL.
//
// The client follows redirections, and repeats commands that are marked as retryable until their
// context ends.
func Open(url, password string, secure *tls.Config) (rueidis.Client, error) {
	t, err := ParseURL(url)
	if err != nil {
		return nil, fmt.Errorf("URL: %w", err)
	}
	return t.Open(password, secure)
}

// Open is [Open] for a URL that has been read. Later changes to t do not affect the client.
func (t Target) Open(password string, secure *tls.Config) (rueidis.Client, error) {
	for attempt := 1; ; attempt++ {
		client, err := rueidis.NewClient(t.clientOption(password, secure, dialTimeout))
		wasClosed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		if !wasClosed || attempt == openAttempts {
			return client, err
		}
	}
}

// OpenNode connects to exactly one server: one of the target's, or one that those have announced.
// The client follows no redirection and repeats no command.
func (t Target) OpenNode(addr string, secure *tls.Config, timeout time.Duration) (rueidis.Client, error) {
	if !slices.Contains(t.Addrs, addr) {
		t.Network = "tcp" // also if a server on a Unix socket has announced it
	}
	option := t.clientOption("", secure, timeout)
	option.InitAddress, option.Sentinel = []string{addr}, rueidis.SentinelOption{}
	option.ForceSingleClient, option.DisableRetry = true, true
	option.ConnWriteTimeout = timeout
	option.DialCtxFn = func(ctx context.Context, addr string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
		return t.dialNode(ctx, dialer, addr, secure)
	}
	return rueidis.NewClient(option)
}

func (t Target) clientOption(password string, secure *tls.Config, timeout time.Duration) rueidis.ClientOption {
	dialer := net.Dialer{Timeout: timeout}
	return rueidis.ClientOption{
		InitAddress: slices.Clone(t.Addrs), // rueidis may reorder them, and Dial needs the first
		Username:    t.Username,
		Password:    cmp.Or(t.Password, password),
		SelectDB:    t.DB,
		Sentinel: rueidis.SentinelOption{
			MasterSet: t.MasterSet, Username: t.SentinelUsername, Password: t.SentinelPassword, Dialer: dialer,
		},
		Dialer: dialer,
		DialCtxFn: func(ctx context.Context, addr string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
			return t.Dial(ctx, dialer, addr, secure)
		},
		ClientSetInfo:     rueidis.DisableClientSetInfo,
		DisableCache:      true,
		PipelineMultiplex: -1, // one connection
	}
}
