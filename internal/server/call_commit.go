package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// This file orders replies and the disk: before a reply leaves, the AOF is as safe as appendfsync says.
// Package storage keeps the files.

// flushAOF makes the changes so far outlive the process, if the AOF is in write-through mode. That
// includes those of other loops and of a former master, on which a reply may rest too.
func (s *Server) flushAOF() {
	if s.store.AOF() != nil && storage.WritesThrough(s.config()) {
		s.writeAOF()
	}
}

// writeAOF is flushAOF for changes outside a batch, which no commit writes under appendfsync always.
func (s *Server) writeAOF() {
	if aof := s.store.AOF(); aof != nil {
		aof.Flush()
	}
}

// commitAOF makes the changes so far as safe as those that a client has a reply for.
func (s *Server) commitAOF() error {
	s.flushAOF()
	if aof := s.store.AOF(); aof != nil {
		if err := aof.Commit(aof.Position()); err != nil {
			return argv.ReplyError(persistence.Misconfigured(err))
		}
	}
	return nil
}

// persistAOF is commitAOF for keys that are about to exist nowhere else: a failing disk is an error
// under every policy.
func (s *Server) persistAOF() error {
	s.flushAOF()
	if aof := s.store.AOF(); aof != nil {
		if err := aof.Persist(); isFailure(err) {
			return argv.ReplyError(persistence.Misconfigured(err))
		}
	}
	return nil
}

// logPosition returns how much the log has received; 0 if there is no log.
func (s *Server) logPosition() uint64 {
	if aof := s.store.AOF(); aof != nil {
		return aof.Position()
	}
	return 0
}

// batchesPerWrite is how many batches of one pass share a write to the AOF. One write of their 50 KB
// takes the kernel about a third less than four. A loop that keeps up has one batch a pass.
const batchesPerWrite = 4

// commitBatches commits the batches that have been executed, and sends their replies.
func (l *loop) commitBatches() {
	for len(l.uncommitted) > 0 {
		b := l.uncommitted[0]
		l.uncommitted = slices.Delete(l.uncommitted, 0, 1)
		l.commit(b) // the first writes for all
		if !l.mustConfirm(b) {
			l.release(b)
		}
	}
}

// commit makes the batch's changes as safe as the log's policy says. If that fails, the clients must not be told otherwise, so
// they get no reply: their connections are closed. That holds under every policy once a shutdown has promised to lose nothing.
// A batch that changed nothing is answered in any case.
func (l *loop) commit(b *batch) {
	aof := l.server.store.AOF()
	if aof == nil {
		return
	}
	if b.position.Log != 0 && b.position.Stream != 0 {
		l.server.recordOffset(aof) // in the same write, which spares the stream one of its own
	}
	l.server.flushAOF()
	if b.position.Log != 0 && (aof.Commit(b.position.Log) != nil || l.server.status().End.Saved && isFailure(aof.Persist())) {
		for i := range b.entries {
			l.close(b.entries[i].conn)
		}
		l.lookAtDisk()
	}
	if len(b.changes) > 0 {
		b.persistChanges(aof)
	}
}

// isFailure reports whether an error of Persist is one of the disk. The others mean that the AOF is being turned on or off.
func isFailure(err error) bool {
	return err != nil && err != persistence.ErrNoBase && err != persistence.ErrClosed
}

// lookAtDisk checks whether changes must be refused because they could not be saved.
func (l *loop) lookAtDisk() { l.misconfigured = l.server.diskTrouble() }

// isBehind reports whether changes are refused because a replica has data that this master lacks.
func (l *loop) isBehind() bool {
	return l.misconfigured == errBehindReplica || l.misconfigured == errLostKeys
}

// refusesPing reports whether PING gets the same error as changes, which makes Sentinel fail over. A replica
// that holds out must get through to renew or give up its claim. It begins with PING, which Sentinel never does.
func (l *loop) refusesPing() bool {
	return l.misconfigured == errBehindReplica || (l.misconfigured == errLostKeys && !l.isFirst)
}

// diskTrouble returns why changes must be refused, as the reply to them, or nil.
func (s *Server) diskTrouble() error {
	if s.isBehindReplica() {
		return errBehindReplica
	}
	if s.hasLostKeys() {
		return errLostKeys
	}
	return s.store.DiskTrouble(s.config())
}

// betweenPasses asks a shard's loop to encode a piece before its next pass, and waits for that.
func (s *Server) betweenPasses(index int, encode func()) error {
	return s.onShard(index, func(of *shard.Shard, now int64) {
		of.Engine().Advance(now)
		encode()
	})
}
