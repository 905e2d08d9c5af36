package server

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/peer"
)

// This file keeps a command at standalone-port from breaking the cluster. It reaches whichever node is
// the master, and its sender may not know that there are others.

// errCutsRelays follows ERR in the reply.
var errCutsRelays = errors.New("on standalone-port this would change only the master, and cut the other nodes off from it. " +
	"Change each node on its ordinary port, in the steps of docs/operate/security.md")

// isShared reports whether a client has come by standalone-port to a cluster with other nodes.
func (c *conn) isShared() bool { return c.standalone && len(c.loop.view.Nodes()) > 1 }

// checkSharedShutdown returns why SHUTDOWN is refused to such a client, or nil.
func (l *loop) checkSharedShutdown() error {
	s := l.server
	return s.request(lifecycle.SharedShutdown{LacksReplica: s.replicas.online() < len(l.view.Replicas(l.view.Self.ID))})
}

// checkSharedConfig refuses settings with which this node and the others, which are taken to have the
// present ones, could not connect to each other.
func (l *loop) checkSharedConfig(pairs []config.Pair) error {
	s := l.server
	before := s.config()
	next, err := before.With(pairs, true)
	if err != nil {
		return nil // CONFIG SET reports it
	}
	users := s.acl.Clone()
	if slices.ContainsFunc(pairs, func(p config.Pair) bool { return strings.EqualFold(p.Name, "requirepass") }) {
		users.SetDefaultPassword(next.RequirePass)
	}
	if selfInCluster(next) != selfInCluster(before) || next.TLSCluster != before.TLSCluster || next.TLSReplication != before.TLSReplication ||
		s.beginsToProtect(users, next) || l.losesNodeRights(users, before) || l.losesNodeRights(s.acl, next) || peer.BreaksTLS(before, next) {
		return fmt.Errorf("CONFIG SET failed: %w", errCutsRelays)
	}
	return nil
}

// vetUsers tries a shared client's change on a copy of the users, and refuses it if it locks the other
// nodes out.
func (c *conn) vetUsers(change func(trial *acl.Store) error) error {
	if !c.isShared() {
		return nil
	}
	s := c.loop.server
	users := s.acl.Clone()
	if err := change(users); err != nil {
		return err
	}
	if c.loop.losesNodeRights(users, s.config()) || s.beginsToProtect(users, s.config()) {
		return fmt.Errorf("ACL failed: %w", errCutsRelays)
	}
	c.warnOfLocalChange("A change of users")
	return nil
}

// beginsToProtect reports whether protected mode would begin to keep other machines out.
func (s *Server) beginsToProtect(users *acl.Store, c *Config) bool {
	return c.ProtectedMode && users.Default().HasNoPassword() && !s.protects()
}

// losesNodeRights reports whether these users deny a node with the login in c something that nodes
// need, and are allowed now.
func (l *loop) losesNodeRights(users *acl.Store, c *Config) bool {
	return slices.ContainsFunc([]string{"CLUSTER BUS", "PSYNC ? -1", "REPLCONF", "PING", "INFO"}, func(line string) bool {
		return l.allowsNode(l.server.acl, l.server.config(), line) && !l.allowsNode(users, c, line)
	})
}

func (l *loop) allowsNode(users *acl.Store, c *Config, line string) bool {
	user, isLoggedIn := users.Default(), users.Default().NeedsNoPassword()
	if login := c.PeerLogin(); login.Password != "" && !(login.IsOwn && isLoggedIn) {
		var err error
		user, err = users.Authenticate(cmp.Or(login.User, acl.DefaultUser), []byte(login.Password))
		isLoggedIn = err == nil && (login.User != "" || !user.HasNoPassword()) // AUTH refuses a password that nobody has set
	}
	words := bytes.Fields([]byte(line))
	cmd := l.server.commands.find(words)
	return isLoggedIn && cmd != nil && users.Check(user, l.accessRequest(cmd, words)) == nil
}

// warnOfLocalChange logs that a command of a shared client has not changed the other nodes.
func (c *conn) warnOfLocalChange(command string) {
	if c.isShared() {
		c.loop.server.log.Warning("%s on standalone-port holds on this node only, and so ends with the next failover. "+
			"Send it to the ordinary port of the other nodes too", command)
	}
}
