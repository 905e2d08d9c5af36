package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/resp"
)

// This file begins the conversation with another server: a master, a node of the same cluster, or a target of MIGRATE.

// DialServer connects to another server, over TLS if it is to be secured: see masterTLS.
func DialServer(ctx context.Context, over network.Network, c *config.Config, address string, secured bool) (net.Conn, error) {
	conn, err := redial(ctx, func(ctx context.Context) (net.Conn, error) { return over.Dial(ctx, c.BindSourceAddr, address) })
	if err != nil || !secured {
		return conn, err
	}
	settings, err := outgoingTLS(TLSOptions(c))
	if err == nil {
		client := tls.Client(conn, settings)
		if err = client.HandshakeContext(ctx); err == nil {
			return client, nil
		}
	}
	_ = conn.Close()
	return nil, fmt.Errorf("TLS: %w", err)
}

// CheckSourceAddress warns if connections cannot come from bind-source-addr.
func CheckSourceAddress(c *config.Config, log *logging.Logger) {
	if c.BindSourceAddr == "" {
		return
	}
	if ip, err := netip.ParseAddr(c.BindSourceAddr); err == nil {
		if socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))); err == nil {
			_ = socket.Close() // it was opened only to see whether the address can be bound
			return
		}
	}
	log.Warning("bind-source-addr %q is not an IP address of this machine: outgoing connections come from another", c.BindSourceAddr)
}

// CheckOutgoing checks, at the start, the directives of connections to other servers.
func CheckOutgoing(c *config.Config, log *logging.Logger) error {
	CheckSourceAddress(c, log)
	Remember(c)
	return CheckClientCertificate(c, log)
}

// LogIn authenticates, unless there is no password.
func LogIn(conn io.Writer, in *bufio.Reader, user, password string) error {
	if password == "" {
		return nil
	}
	_, err := Exchange(conn, in, replication.Authentication(user, password)...)
	return err
}

// LogInAsPeer logs in to a master or to another node, with the configuration's PeerLogin.
func LogInAsPeer(conn io.Writer, in *bufio.Reader, c *config.Config) error {
	login := c.PeerLogin()
	err := LogIn(conn, in, login.User, login.Password)
	if answer, _ := errors.AsType[AnsweredError](err); login.IsOwn && strings.HasPrefix(string(answer), "ERR AUTH ") {
		return nil // the other server has no password
	}
	return err
}

// An AnsweredError is the error that another server has answered.
type AnsweredError string

func (e AnsweredError) Error() string { return string(e) }

// Exchange sends a command and returns the line that answers it. An answer other than a status is an AnsweredError.
func Exchange(conn io.Writer, in *bufio.Reader, words ...string) (reply string, err error) {
	if _, err = conn.Write(resp.AppendCommand(nil, words)); err == nil {
		reply, err = resp.ReadReplyLine(in)
	}
	reply = strings.TrimRight(reply, "\r\n")
	if err == nil && !strings.HasPrefix(reply, "+") {
		err = AnsweredError(strings.TrimPrefix(reply, "-"))
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", words[0], err)
	}
	return reply, err
}
