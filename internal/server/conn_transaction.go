package server

import (
	"strings"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/resp"
)

// queuedCommandBytes is how many bytes a queued command uses besides its words: a queuedCommand, and half of one for the spare
// capacity of the list.
const queuedCommandBytes = 48

// queues reports whether the command is queued in the connection's transaction instead of being executed.
func (c *conn) queues(cmd *operation) bool {
	return c.multi != nil && !cmd.Has(command.NotQueued)
}

// queue adds a command to the connection's transaction. A client that never stops queueing is disconnected at the size at which
// its unparsed input would disconnect it.
func (l *loop) queue(c *conn, cmd *operation, words [][]byte) {
	more := argv.MemoryOf(words) + queuedCommandBytes
	c.multi.bytes += more
	c.charge(more)
	c.multi.commands = append(c.multi.commands, queuedCommand{cmd, argv.CloneWords(words)})
	if c.multi.bytes > l.server.config().MaxQueryBytes {
		l.published.Use(func(r *observe.Record) { r.QueryLimitCloses++ })
		c.end()
		return
	}
	l.answer(c, func(w *resp.Writer) { w.Simple("QUEUED") })
}

// endTransaction forgets the connection's transaction, if it has one.
func (c *conn) endTransaction() {
	if c.multi != nil {
		c.charge(-c.multi.bytes)
		c.letGo(c.multi.bytes)
		c.multi, c.tracking.caching = nil, false
	}
}

// refuse answers a command that cannot be queued, and makes EXEC discard the transaction.
func (l *loop) refuse(c *conn, err error) {
	c.multi.refused = true
	l.answerError(c, err)
}

// abort ends the connection's transaction, if there is one, for an EXEC that is refused, and returns the reply.
func (l *loop) abort(c *conn, why error) error {
	c.endTransaction()
	l.unwatch(c)
	if _, isElsewhere := why.(redirection); isElsewhere {
		return why
	}
	return argv.ReplyError("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(why.Error(), "ERR "))
}
