package server

import (
	"bytes"
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/server/aclcmd"
	"github.com/cellserver/cellserver/resp"
)

// This file asks package acl what a connection may do, and acts on the answer.

// newACL creates the server's users and numbers its commands for the ACLs.
func newACL(commands *operations) *acl.Store {
	var described []acl.Command
	for _, c := range commands.all {
		described = append(described, acl.Command{Name: c.FullName(), Categories: c.CategoryNames(), NoAuth: c.Has(command.NoAuth)})
	}
	store := acl.NewStore(acl.NewCatalogue(described))
	for _, c := range commands.all {
		c.aclID, _ = store.Catalogue().ID(c.FullName())
	}
	return store
}

// users returns the server's users for package aclcmd.
func (s *Server) users() *aclcmd.Users { return &aclcmd.Users{Store: s.acl, Log: s.log} }

// welcome logs a connection in as the default user, as happens at its start and after RESET.
func (s *Server) welcome(c *conn) {
	c.user = s.acl.Default()
	c.setAuthenticated(c.user.NeedsNoPassword())
}

// setAuthenticated sets whether the connection has authenticated.
func (c *conn) setAuthenticated(authenticated bool) {
	c.authenticated = authenticated
	c.limitInput()
}

// limitInput sets how large a command the connection may announce. For an unauthenticated connection it is called again in each
// turn, because changes to the default user decide whether the connection has to authenticate at all.
func (c *conn) limitInput() {
	c.parser.Limits = resp.DefaultLimits()
	if c.mustAuthenticate() {
		c.parser.Limits = resp.UnauthenticatedLimits()
	}
	c.parser.Limits.MaxBulkBytes = min(c.parser.Limits.MaxBulkBytes, c.loop.server.config().MaxBulkBytes)
}

// maxUnauthenticatedQueryBytes is the most unparsed input held for a connection that has not authenticated, as in Redis.
const maxUnauthenticatedQueryBytes = 1 << 20

// maxQueryBytes is the most unparsed input held for the connection.
func (c *conn) maxQueryBytes() int {
	if c.mustAuthenticate() {
		return maxUnauthenticatedQueryBytes
	}
	return c.loop.server.config().MaxQueryBytes
}

// denial returns why the connection's user may not run a command, and logs it; nil if the user may.
func (l *loop) denial(c *conn, cmd *operation, words [][]byte, context acl.Context) *acl.Denial {
	if c.user.Unrestricted() {
		return nil
	}
	denial := l.server.acl.Check(c.user, l.accessRequest(cmd, words))
	if denial != nil {
		l.logDenial(c, acl.LogEntry{Reason: denial.Reason, Context: context, Object: denial.Object, Username: c.user.Name()})
		c.noteDenial(cmd, denial)
	}
	return denial
}

// mustAuthenticate reports whether the connection has to authenticate before it does anything else.
func (c *conn) mustAuthenticate() bool {
	return !c.authenticated && !c.loop.server.acl.Default().NeedsNoPassword()
}

func (l *loop) logDenial(c *conn, entry acl.LogEntry) {
	entry.ClientInfo, entry.LastNanos = c.line(l.now), l.now
	l.server.acl.Log.Add(entry)
}

// authenticate logs a connection in as a user. A failure is logged under the command that the client sent: AUTH or HELLO.
func (l *loop) authenticate(c *conn, command []byte, name string, password []byte) error {
	user, err := l.server.acl.Authenticate(name, password)
	if err != nil {
		l.logDenial(c, acl.LogEntry{Reason: acl.DeniedAuth, Object: string(command), Username: name})
		c.noteFailedLogin(name)
		return err
	}
	c.noteLogin(user.Name())
	c.user = user
	c.setAuthenticated(true)
	return nil
}

// accessRequest describes what a command with these words would touch. The result is valid until the next call.
func (l *loop) accessRequest(cmd *operation, words [][]byte) *acl.Request {
	r := &l.request
	*r = acl.Request{Command: cmd.aclID, Keys: r.Keys[:0], Channels: r.Channels[:0]}
	if len(words) > 1 && cmd.Container == "" {
		r.FirstArgument = words[1]
	}
	first, end, step := cmd.KeyIndexes(words)
	for i := first; i < end; i += step {
		r.Keys = append(r.Keys, acl.Key{Name: words[i], Access: aclAccess(cmd.KeyAccess((i-first)/step, words))})
	}
	// A library's question for a policy's own limits charges nothing, so the permission for the real caller covers it.
	if len(r.Keys) == 1 && (cmd.fullName == "cl.charge" || cmd.fullName == "cl.settle") &&
		first+2 < len(words) && string(words[first+2]) == "0" {
		r.Keys[0].Name = bytes.TrimSuffix(r.Keys[0].Name, []byte(caller.NobodySuffix))
	}
	for _, name := range cmd.ChannelWords(words) {
		r.Channels = append(r.Channels, acl.Channel{Name: name, IsPattern: cmd.Channels == command.ChannelPatterns})
	}
	return r
}

// aclAccess translates what a command does with a key into the permission that the user needs.
func aclAccess(access command.Access) (needed acl.Access) {
	if access&command.Reads != 0 {
		needed |= acl.Read
	}
	if access&(command.Updates|command.Inserts|command.Deletes) != 0 {
		needed |= acl.Write
	}
	return needed
}
