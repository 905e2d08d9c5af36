package server

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/resp"
)

// This file adds Redis's commands that remove assignments to the log of changes, which package policycmd
// begins. As there, a command that changes nothing gets no line.

// logDatabaseChange logs a command on whole databases. Any of their keys may be a caller's assignments.
func (l *loop) logDatabaseChange(command, verb string, keys int) {
	if keys > 0 {
		user, address := l.client.Who()
		l.server.log.Notice("%s by %q from %s: %s %s, with any assignments among them",
			command, user, address, verb, describe.Plural(int64(keys), "key"))
	}
}

// isAssignmentsKey reports whether a key is the one that holds a caller's assignments.
func isAssignmentsKey(key []byte) bool {
	prefix := policykey.Prefix(key)
	return prefix != nil && len(prefix) == len(key)
}

// loggingDeletions makes the handler of DEL or UNLINK log each caller whose assignments it deletes.
func (h handler) loggingDeletions(command string) handler {
	remove := h.keyed
	h.parse = func(_ *Server, _ *batch, c *call) error {
		if c.conn != nil && slices.ContainsFunc(c.args[1:], isAssignmentsKey) {
			c.conn.addresses() // for the reason that logged has
		}
		return nil
	}
	h.keyed = func(s *Server, c *call, w *resp.Writer) {
		for _, name := range c.args[1:] {
			if c.conn == nil || !isAssignmentsKey(name) {
				continue
			}
			key := s.shards.Key(c.key.DB, name)
			if _, exists := s.shards.EngineOf(key).Value(key); exists {
				user, address := c.conn.Who()
				line := fmt.Sprintf("%s %q in database %d by %q from %s: removed all assignments of that caller", command, name, key.DB, user, address)
				s.shards.EngineOf(key).OnCommit(func() { s.log.Notice("%s", line) })
			}
		}
		remove(s, c, w)
	}
	return h
}
