package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// This file runs commands under a shortage of memory. Only its outcome shows whether a call needs room:
// it may be over its limit, or find its key there. So each runs under an engine.UndoLog, and gets OOM if it
// has to be undone. A transaction or a script has one undo log, and so is never left half done.

// room is how memory stands for a loop's batch.
type room struct {
	isTight  bool // shards are packed and keys evicted before calls add any
	shortage engine.Shortage
	undo     engine.UndoLog // of the command, transaction or script that is running under a shortage
}

// lookAtRoom makes room for a batch, and notes what is still lacking.
func (l *loop) lookAtRoom() {
	g := &l.server.maxmemory
	l.room.shortage = engine.NoShortage
	if l.room.isTight = g.IsTight(); l.room.isTight {
		l.withOwnShard(func() { g.MakeRoom(l.shard, l.now) })
		l.room.shortage = g.Shortage()
	}
}

// mayNeedRoom reports whether a call needs an undo log. The usual calls of known callers do without.
func (l *loop) mayNeedRoom(c *call, e *engine.Engine) bool {
	switch {
	case !c.command.mayAdd || l.isJudgedWhole:
		return false
	case c.command.decide != nil:
		return e.MayNeedRoom(&c.key, &c.limit)
	case c.check != nil:
		return l.server.policies.MayNeedRoom(c.check)
	case c.several != nil:
		return slices.ContainsFunc(c.several, func(r engine.Request) bool {
			return l.server.shards.EngineOf(r.Key).MayNeedRoom(&r.Key, &r.Limit)
		})
	}
	return true
}

// beginUndoLog begins one for a call whose first key is in that engine, and returns false if it needs none.
func (l *loop) beginUndoLog(c *call, e *engine.Engine) bool {
	if !l.mayNeedRoom(c, e) {
		return false
	}
	if l.holds != nil {
		l.beginUndoLogOfStep()
		return true
	}
	l.room.undo.Begin(l.room.shortage)
	l.room.undo.Join(e)
	return true
}

// beginUndoLogOfStep begins an undo log on all shards that the loop holds.
func (l *loop) beginUndoLogOfStep() {
	l.room.undo.Begin(l.room.shortage)
	for i, isHeld := range l.holds {
		if isHeld {
			l.room.undo.Join(l.server.shards.At(i).Engine())
		}
	}
}

// asWhole runs the commands of a transaction or a script, and returns false if they are undone. Within
// another such step, that one decides. Without mayBeUndone, they take the room that they need.
func (l *loop) asWhole(mayBeUndone bool, run func()) (fits bool) {
	if l.room.shortage == engine.NoShortage || l.isJudgedWhole {
		run()
		return true
	}
	if mayBeUndone {
		l.beginUndoLogOfStep()
	}
	l.isJudgedWhole = true
	run()
	l.isJudgedWhole = false
	return !l.room.undo.IsOpen() || l.room.undo.End()
}

const errExecFull = "EXECABORT Transaction discarded because of: " + errOOM

// runIfRoom is runQueued for a transaction that may lack room. One that cannot be undone is judged at its
// start, and may use the room of known callers.
func (l *loop) runIfRoom(c *conn, t *transaction, w *resp.Writer) {
	if l.room.shortage == engine.NoShortage {
		l.runQueued(c, t, w)
		return
	}
	adds := slices.ContainsFunc(t.commands, func(q queuedCommand) bool { return q.command.mayAdd || q.command.isScript() })
	isFinal := slices.ContainsFunc(t.commands, func(q queuedCommand) bool { return !q.command.isUndoable() })
	if adds && isFinal && l.room.shortage >= engine.ForKnownCallers {
		w.Error(errExecFull.Error())
		return
	}
	start, db := len(w.Buf), c.db
	if !l.asWhole(adds && !isFinal, func() { l.runQueued(c, t, w) }) {
		w.Buf, c.db = w.Buf[:start], db
		w.Error(errExecFull.Error())
	}
}

// judgeMemory refuses the commands of a script whose undo log has failed. A write that cannot be undone,
// such as FLUSHDB, ends the undo log: the script fails there, or else may finish.
func judgeMemory(l *loop, _ *conn, cmd *operation, words [][]byte, _ way) error {
	undo := &l.room.undo
	if !undo.IsOpen() {
		if cmd.Has(command.DenyOOM) && l.server.maxmemory.FillsMemory(words) {
			return errOOM
		}
		return nil
	}
	isFinal := cmd.Has(command.Write) && !cmd.isUndoable()
	if undo.HasFailed() || (isFinal && !undo.Fits()) {
		return errOOM
	}
	if isFinal {
		undo.End()
	}
	return nil
}
