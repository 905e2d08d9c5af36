package server

import (
	"net"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/process"
)

// This file takes in the connections that package netio accepts, and passes on to the loops and the log what netio reports.

// accept starts accepting connections. One loop accepts them all, except those over TLS.
func (s *Server) accept(l *loop) error {
	s.acceptor = &netio.Acceptor{
		KeepAliveSeconds: func() int { return s.config().TCPKeepAliveSeconds },
		Take: func(t netio.Transport) {
			if c := s.newConn(t); c != nil {
				c.place()
			}
		},
		Rests: s.resting.Tell,
	}
	if err := l.poller.Accept(s.listeners.Plain, s.acceptor); err != nil {
		return err
	}
	s.handshakes.Config = s.tls.Load
	s.handshakes.Admit = s.admitHandshake
	s.handshakes.Failed = s.noteFailedHandshake
	s.handshakes.PlainReply = "-DENIED this port needs TLS: use a rediss:// URL, or redis-cli --tls\r\n"
	s.handshakes.Accept(s.sockets.WatchAccepted(s.listeners.TLS), s.acceptor)
	s.acceptStandalone()
	return nil
}

// admitHandshake counts the TLS handshakes under way against maxclients, so that clients that start one and never finish it can
// take up no more than that.
func (s *Server) admitHandshake(underWay int) bool {
	room := s.roomForClients()
	if s.member != nil {
		room = max(0, room) + busReserveSize
	}
	if underWay > room {
		s.rejected.Add(1)
		return false
	}
	return true
}

// roomForClients returns how many more clients maxclients allows.
func (s *Server) roomForClients() int {
	return s.config().MaxClients - s.clients() - s.standalone.relay.Len() + s.reserve.len()
}

// newConn makes a connection for the loop that has the fewest. If maxclients is reached or the client may not connect, it tells
// the client so and returns nil. It also returns nil while the server is shutting down, since the loop may have ended already.
func (s *Server) newConn(t netio.Transport) *conn {
	s.accepted.Add(1)
	isFull := s.roomForClients() <= 0
	if isFull && s.member == nil {
		s.rejected.Add(1)
		t.Refuse("-" + errMaxClients.Error() + "\r\n")
		return nil
	}
	if err := s.checkProtectedMode(netio.IsLocal(t)); err != nil {
		t.Refuse("-" + err.Error() + "\r\n")
		return nil
	}
	chosen := s.loops[0]
	for _, l := range s.loops[1:process.LoopsForClients(len(s.loops))] {
		if l.connections.Load() < chosen.connections.Load() {
			chosen = l
		}
	}
	chosen.connections.Add(1)
	if s.isDraining() { // checked after counting: a loop ends only once its count is zero
		chosen.connections.Add(-1)
		t.Close()
		return nil
	}
	c := &conn{
		session:   session{version: 2},
		profile:   profile{id: s.nextID.Add(1), created: s.clock.Uptime(), lastUseNs: s.clock.Now()},
		transport: t,
		socket:    s.watchTransport(t),
		loop:      chosen,
		awaits:    netio.ForInput,
		inReserve: isFull,
	}
	s.welcome(c)
	return c
}

// acceptInProcess takes in a connection of the console, by the same rules as any other.
func (s *Server) acceptInProcess(conn net.Conn) {
	if c := s.newConn(netio.NewTransport(conn)); c != nil {
		c.console = true
		c.place()
	}
}

// place hands a new connection to its loop.
func (c *conn) place() {
	c.loop.post(&envelope{Deliver: func(l *loop) { l.register(c) }})
}

// register adds a new connection to the loop.
func (l *loop) register(c *conn) {
	err := ErrServerClosed
	if !l.stopping {
		err = l.poller.Add(c.transport, c)
	}
	if err != nil {
		l.server.standalone.remove(c)
		c.socket.Forget()
		c.transport.Close()
		l.connections.Add(-1)
		return
	}
	l.adopt(c)
}

// errProtected is what protected-mode tells clients on other machines; the text is Redis's, but for the last sentence.
const errProtected = "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. If you want to connect from external computers to Redis you may adopt one of the following solutions: " +
	"1) Just disable protected mode sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the same host the server is running, " +
	"however MAKE SURE Redis is not publicly accessible from internet if you do so. Use CONFIG REWRITE to make this change permanent. " +
	"2) Alternatively you can just disable the protected mode by editing the Redis configuration file, and setting the protected mode option to 'no', and then restarting the server. " +
	"3) If you started the server manually just for testing, restart it with the '--protected-mode no' option. " +
	"4) Setup a an authentication password for the default user. NOTE: You only need to do one of the above things in order for the server to start accepting connections from the outside. " +
	"To set a password, add '--requirepass PASSWORD' to the server's command."

// protects reports whether only clients on this machine may connect.
func (s *Server) protects() bool { return s.config().ProtectedMode && s.acl.Default().HasNoPassword() }

// checkProtectedMode counts and returns the refusal of a client that protected-mode keeps out.
func (s *Server) checkProtectedMode(isLocal bool) error {
	if isLocal || !s.protects() {
		return nil
	}
	s.rejected.Add(1)
	s.strangers.Add(1)
	return argv.ReplyError(errProtected)
}
