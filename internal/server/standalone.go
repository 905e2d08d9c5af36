package server

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file accepts the clients of standalone-port, and connects package relay to the server. None of
// it needs a loop, so a node whose disk hangs still relays. standalone_conn.go has the master's part.

// standalonePort has the port's connections. A master without the port still serves relayed ones.
type standalonePort struct {
	relay      *relay.Relay
	served     atomic.Int64 // by the loops, whether direct or relayed
	promotedAt atomic.Int64 // the uptime at which this node last became a master

	mu     sync.Mutex
	direct map[*conn]func() // those that came to this node, each with what interrupts it
}

func (s *Server) makeRelay() *relay.Relay {
	return relay.New(relay.Options{
		Config:  s.config,
		Network: s.machine.network,
		Sockets: s.sockets,
		Warn:    s.log.Warning,
		Map: func() relay.Map {
			return relay.Map{View: s.view.Load(), IsMaster: s.takesStandaloneClients(), IsTrusted: s.trustsMap(), HearsLeader: s.member.MayDecide()}
		},
		HasRenewedWithin: func(id string, span time.Duration) bool { return s.member.HasRenewedWithin(id, span) },
		Serve:            s.serveDirect,
		Admit:            func(client *relay.Client) error { return s.checkProtectedMode(client.IsLocal()) },
		MaxConnections:   func() int { return s.config().MaxClients - s.clients() },
	})
}

func (s *Server) acceptStandalone() {
	if !s.config().HasStandalonePort() {
		return
	}
	r := s.standalone.relay
	r.Start()
	s.acceptor.AcceptConns(s.listeners.Standalone, r.Take)
	s.handshakes.AcceptConns(s.sockets.WatchAccepted(s.listeners.StandaloneTLS), s.acceptor, r.Take)
}

// closeStandalone is the first step of a node's stop. Otherwise a client that the handover has
// disconnected could come back here, and lose the repetition of its call to a second close. Relayed
// connections also end before a proxy, which sees that the node is not ready, cuts them in mid-call.
func (s *Server) closeStandalone() {
	s.listeners.CloseStandalone()
	s.standalone.relay.Stop()
}

func ownsAllSlots(view *cluster.View) bool { return view.Census.Own == slot.Count && !view.IsDown }

// isOnlyMaster reports whether this node may decide on every key.
func (s *Server) isOnlyMaster() bool { return ownsAllSlots(s.view.Load()) && s.mayDecide() }

// takesStandaloneClients is isOnlyMaster, unless a new client had better wait for what comes next.
func (s *Server) takesStandaloneClients() bool {
	if !s.isOnlyMaster() || s.pausesForReplica() || s.isDraining() || s.store.IsLoading() || s.progress.Stall() != "" {
		return false
	}
	// A new master would answer NOREPLICAS until its replicas have connected.
	return !s.lacksReplicas(s.clock.Now()) || s.clock.Uptime()-time.Duration(s.standalone.promotedAt.Load()) > s.nodeTimeout()
}

// trustsMap reports whether this node hears from the leader, and a replica from its master too.
func (s *Server) trustsMap() bool {
	link := s.conditionOf(s.status().link)
	isCutOff := !link.IsUp && link.DownSince > 0 && s.clock.Uptime()-link.DownSince > s.nodeTimeout()
	return s.member.MayDecide() && !isCutOff && !s.store.IsLoading()
}

// serveDirect hands a client of this node's own port to a loop.
func (s *Server) serveDirect(nc net.Conn) {
	c := s.newConn(s.acceptor.Transport(nc))
	if c == nil {
		return
	}
	c.standalone = true
	interrupt := func() { _ = linger.Socket(nc).Close() }
	if _, _, fd := c.addresses(); fd >= 0 {
		interrupt = func() { linger.Shutdown(fd) }
	}
	p := &s.standalone
	p.mu.Lock()
	p.direct[c] = interrupt
	p.mu.Unlock()
	c.place()
}

// remove must be called before a connection's descriptor is closed, since another may get its number.
func (p *standalonePort) remove(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.direct, c)
}

// interrupt ends the direct connections while their loops are blocked. Many clients have no timeout,
// and would otherwise never look for the new master.
func (p *standalonePort) interrupt() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, interrupt := range p.direct {
		interrupt()
	}
	clear(p.direct)
}

var errSecondMaster = errors.New("a second master would cut off the clients of standalone-port. " +
	"Move them to a cluster client, and turn that port off on all nodes first")

// checkSlotMove refuses to move slots while plain clients depend on there being one master.
func (s *Server) checkSlotMove() error {
	if err := s.checkOtherDatabases(); err != nil {
		return err
	}
	census := s.view.Load().Census
	if census.Owners == 1 && census.Assigned == slot.Count && (s.config().HasStandalonePort() || s.standalone.served.Load() > 0) {
		return errSecondMaster
	}
	return nil
}

// isLocal reports whether the client is on this machine. A relay must be, too.
func (c *conn) isLocal() bool { return netio.IsLocal(c.transport) && c.origin != relayedRemote }
