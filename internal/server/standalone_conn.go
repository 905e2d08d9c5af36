package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/resp"
)

// This file serves the clients of standalone-port on the master. They are never redirected. Once the
// node may not decide, it executes no more of their commands, and closes their connections.

// An origin says how a connection has reached this node.
type origin uint8

const (
	notRelayed    origin = iota
	relayedLocal         // for a client on the relay's machine
	relayedRemote        // for any other
)

const errStandaloneSync = argv.ReplyError("ERR standalone-port does not replicate. Connect to the master's ordinary port")

// clusterBusRelay answers a relay.Request.
func clusterBusRelay(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	request, err := relay.ParseRequest(args[2:])
	if err == nil {
		err = l.server.checkRelayed(c, request)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	if client := request.Client; client != nil {
		l.resetConn(c) // which drops the node's login
		_, _, c.fd = c.addresses()
		c.peer, c.local, c.last = client.Peer.String(), client.Local.String(), nil
		c.standalone, c.origin = true, relayedRemote
		if client.IsLocal() {
			c.origin = relayedLocal
		}
		l.addStandalone(c)
	}
	w.OK()
}

// checkRelayed refuses a client that this node would refuse on a port of its own.
func (s *Server) checkRelayed(link *conn, request relay.Request) error {
	client, config := request.Client, s.config()
	_, self := s.member.Map()
	switch {
	case request.Node != self || !s.takesStandaloneClients():
		return relay.ErrNotMaster
	case client == nil:
		return nil
	case link.inReserve:
		s.rejected.Add(1)
		return errMaxClients
	case link.replica != nil, client.TLS && !s.isTLS(link), !client.TLS && config.Port == 0 && config.StandalonePort == 0:
		return relay.ErrNeedsTLS
	case client.TLS:
		if err := client.CheckCertificate(s.tls.Load()); err != nil {
			return err
		}
	}
	return s.checkProtectedMode(client.IsLocal() && link.isLocal())
}

// isOnlyMaster is Server.isOnlyMaster by the view of the current batch.
func (l *loop) isOnlyMaster() bool { return l.view.HasLease() && ownsAllSlots(l.view) }

// judgeStandalone takes the place of judgeSlot.
func (l *loop) judgeStandalone(c *conn, cmd *operation, words [][]byte, byScripts bool) error {
	switch {
	case !l.isOnlyMaster() && byScripts:
		return errReadOnly
	case !l.isOnlyMaster():
		return errWait // for dismissStandalone
	case cmd.Has(command.InCluster):
		return errNoCluster
	case cmd.Action == command.StartsReplication:
		return errStandaloneSync
	case l.view.Census.Moving == 0 && l.server.held.Load() == nil:
		return nil
	}
	// A move has begun before the port was turned on, so some keys may be elsewhere.
	for _, key := range keysOfRequest(c, cmd, words, appendKeys) {
		if _, leaves := l.view.Leaves(slot.Of(key)); leaves || l.server.held.Load().has(slot.Of(key)) {
			return argv.ReplyError(relay.SeveralMasters)
		}
	}
	return nil
}

// dismissStandalone ends the port's connections if this node may not decide. A command that has begun
// gets its reply first, unless it only waits for replicas.
func (l *loop) dismissStandalone() {
	if len(l.standalone) == 0 || l.isOnlyMaster() || l.server.isOnlyMaster() {
		return
	}
	for c := range l.standalone {
		isBetweenCommands := c.task == nil
		if c.task != nil {
			_, isBetweenCommands = c.task.steps.(*replicaWait)
		}
		if c.life == alive && c.batch == nil && isBetweenCommands {
			c.dismiss()
		}
	}
}

// closeStandalone closes a connection whose output is written, so that the client can read all of it.
func (l *loop) closeStandalone(c *conn) {
	if !c.discards {
		if c.origin != notRelayed {
			// Otherwise a relay for clients that connect for each call would run out of ports.
			linger.SkipTimeWait(c.fd)
		}
		l.close(c)
		return
	}
	l.forget(c)
	if conn, err := c.transport.Release(); err == nil {
		l.server.lingering.Close(conn, time.Duration(l.now-c.lastUseNs), relay.CloseSilence, relay.CloseTimeout)
	}
}

func (l *loop) addStandalone(c *conn) {
	l.standalone[c] = struct{}{}
	l.server.standalone.served.Add(1)
}

func (l *loop) removeStandalone(c *conn) {
	delete(l.standalone, c)
	l.server.standalone.served.Add(-1)
	l.server.standalone.remove(c)
}

// shownConfig returns the configuration by which INFO and HELLO describe the server to a session.
func (s *Server) shownConfig(to *session) *Config {
	if !to.standalone {
		return s.config()
	}
	shown := *s.config()
	shown.ClusterEnabled = false
	return &shown
}
