package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/replication"
)

// This file begins the conversation with another server: a master, a node of the same cluster, or a target of MIGRATE.

// dialServer connects to another server, over TLS if it is to be secured: see masterTLS.
func (s *Server) dialServer(ctx context.Context, address string, secured bool) (net.Conn, error) {
	conn, err := dialFrom(ctx, s.config().BindSourceAddr, address)
	if err != nil || !secured {
		return conn, err
	}
	settings, err := masterTLS(tlsOptions(s.config()))
	if err == nil {
		client := tls.Client(conn, settings)
		if err = client.HandshakeContext(ctx); err == nil {
			return client, nil
		}
	}
	_ = conn.Close()
	return nil, fmt.Errorf("TLS: %w", err)
}

// dialFrom connects from the address of bind-source-addr. As in Redis, the system chooses another one where that
// cannot be used.
func dialFrom(ctx context.Context, source, address string) (net.Conn, error) {
	if ip, err := netip.ParseAddr(source); err == nil {
		dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))}
		conn, err := dialer.DialContext(ctx, "tcp", address)
		_, otherFamily := errors.AsType[*net.AddrError](err)
		call, failed := errors.AsType[*os.SyscallError](err)
		if !otherFamily && (!failed || call.Syscall != "bind") {
			return conn, err
		}
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// checkSourceAddress warns if connections cannot come from bind-source-addr.
func (s *Server) checkSourceAddress(c *Config) {
	if c.BindSourceAddr == "" {
		return
	}
	if ip, err := netip.ParseAddr(c.BindSourceAddr); err == nil {
		if socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))); err == nil {
			_ = socket.Close() // it was opened only to see whether the address can be bound
			return
		}
	}
	s.log.Warning("bind-source-addr %q is not an IP address of this machine: outgoing connections come from another", c.BindSourceAddr)
}

// checkOutgoing checks, at the start, the directives of connections to other servers.
func (s *Server) checkOutgoing(c *Config) error {
	s.checkSourceAddress(c)
	return s.checkClientCertificate(c)
}

// dialChecked connects to a node of this cluster and to no other server, or, if node is nil, to whichever
// server is at address.
func (s *Server) dialChecked(ctx context.Context, address string, node *cluster.Node, secured bool) (net.Conn, error) {
	if node == nil {
		return s.dialServer(ctx, address, secured)
	}
	return s.member.Connect(ctx, node, func(at *cluster.Node) (net.Conn, error) {
		return s.dialServer(ctx, net.JoinHostPort(at.Host, strconv.Itoa(at.PortFor(secured))), secured)
	})
}

// logIn authenticates, unless there is no password.
func logIn(conn io.Writer, in *bufio.Reader, user, password string) error {
	if password == "" {
		return nil
	}
	_, err := exchange(conn, in, replication.Authentication(user, password)...)
	return err
}

// An answeredError is the error that another server has answered.
type answeredError string

func (e answeredError) Error() string { return string(e) }

// exchange sends a command and returns the line that answers it. An answer other than a status is an answeredError.
func exchange(conn io.Writer, in *bufio.Reader, words ...string) (reply string, err error) {
	if _, err = conn.Write(persistence.AppendCommand(nil, words)); err == nil {
		reply, err = in.ReadString('\n')
	}
	reply = strings.TrimRight(reply, "\r\n")
	if err == nil && !strings.HasPrefix(reply, "+") {
		err = answeredError(strings.TrimPrefix(reply, "-"))
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", words[0], err)
	}
	return reply, err
}

func (s *Server) dialMaster(k *masterLink) (*masterConn, error) {
	ctx, cancel := context.WithTimeout(k.ctx, s.replTimeout())
	defer cancel()
	var master *cluster.Node
	if view := s.view.Load(); view != nil {
		if view.Self == nil || view.Self.IsMaster() {
			return nil, errReplaced
		}
		master = view.Node(view.Self.Master)
	}
	conn, err := s.dialChecked(ctx, net.JoinHostPort(k.host, strconv.Itoa(k.port)), master, s.config().TLSReplication)
	if err != nil {
		return nil, err
	}
	return &masterConn{Conn: conn, server: s, link: k, patience: s.replTimeout}, nil
}
