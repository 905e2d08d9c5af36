package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// This file keeps a failing disk from losing changes to customers. A lost decision costs a few tokens,
// so decisions go on. But a client that is told of an upgrade never sends it again. So such a change
// is refused while the AOF fails, and its reply becomes an error if its own write is the first to fail.
// Without an AOF, it is refused while snapshots fail.

// isChange reports whether a command is such a change. Of Redis's commands, DEL resets a limit that has no
// policy, and RESTORE brings a key that its sender is about to delete. But in a script they may be part of a decision.
func (c *operation) isChange(inScript bool) bool {
	return c.Has(command.MustPersist) && (!inScript || c.Has(command.Module))
}

func (t *transaction) hasChange() bool {
	return slices.ContainsFunc(t.commands, func(queued queuedCommand) bool { return queued.command.isChange(false) })
}

// judgeChange refuses a change that can't be saved, and has it wait for the AOF's first rewrite, which a
// script can't. A script that has begun to make changes may go on: its reply depends on their write.
func (l *loop) judgeChange(c *conn, by way) error {
	if l.hasChanged || l.readOnly { // READONLY tells the client more
		return nil
	}
	aof := l.server.store.AOF()
	if aof == nil {
		return l.server.store.SnapshotTrouble(l.server.config())
	}
	switch err := aof.Trouble(); {
	case err == nil || err == persistence.ErrClosed:
		return nil
	case err == persistence.ErrNoBase && by != byScript:
		l.workedNs = l.now // a resting loop would not look again
		l.awaitUnpause(c)
		return errWait
	default:
		return argv.ReplyError(persistence.Misconfigured(err))
	}
}

// A changeReply is where the reply to a change is in a connection's output. Until the connection's
// batch is released, its output is only appended to.
type changeReply struct {
	conn       *conn
	start, end int
}

// staged has a command's batch stage its replies, so that appendReplies learns where each is.
func (h handler) staged() handler {
	parse := h.parse
	h.parse = func(s *Server, b *batch, c *call) error {
		b.staged = true
		if parse == nil {
			return nil
		}
		return parse(s, b, c)
	}
	return h
}

// persistChanges replaces the batch's replies to changes with an error, unless the AOF has everything
// so far. That is more than the batch's own writes: a repeated change writes nothing, and rests on the
// write of the first.
func (b *batch) persistChanges(aof *persistence.Log) {
	err := aof.Persist()
	if !isFailure(err) {
		return
	}
	var w resp.Writer
	w.Error(persistence.Misconfigured(err) + ". The change is in effect but may be lost: repeat it")
	for _, reply := range slices.Backward(b.changes) { // so that the earlier ones stay where they are
		if c := reply.conn; c.life != closed {
			c.out = slices.Replace(c.out, reply.start, reply.end, w.Buf...)
		}
	}
}
