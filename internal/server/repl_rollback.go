package server

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/persistence"
)

// This file keeps a master that restarts with sync-replicas from rolling its replicas back.
//
// Snapshots and the AOF record the replication offset up to which they have every change, and a
// restarted master counts on from there. No byte of the stream leaves before the AOF has its offset.
// So a replica with a higher offset shows that the files have lost something, whatever the cause.
// Without sync-replicas, such a replica only sets its keys aside, and the AOF's offset does not vouch
// for the calls that aof-min-ttl skips.
// None of this applies in a cluster, whose leader promotes the replica of a restarted master.

// errBehindReplica is the reply to writes and to PING. The latter makes Sentinel fail over.
const errBehindReplica = argv.ReplyError("NOREPLICAS This master restarted with older data than a replica has. " +
	"Promote the replica, or accept the loss with CONFIG SET sync-replicas 0.")

// errNoRollback is the reply to PSYNC and SYNC. Its code makes a replica keep its keys and retry.
const errNoRollback = argv.ReplyError("NOMASTERLINK Can't SYNC: this master restarted with older data than a replica has")

// The states of a rollbackGuard.
const (
	guardOff      int32 = iota
	guardWatching       // the master has accepted no write since it started
	guardTripped        // and a replica is ahead of it
)

// A rollbackGuard knows whether a restarted master is behind its replicas. Once off, it stays off.
type rollbackGuard struct {
	state  atomic.Int32
	loaded atomic.Int64 // the offset in the files at startup

	acceptedOrigin atomic.Uint64 // see acceptLoss
}

// acceptLoss records that an operator has turned a tripped guard off with CONFIG SET sync-replicas 0. That is
// the consent of all replicas to copy keys of this origin.
func (g *rollbackGuard) acceptLoss(origin persistence.Origin) { g.acceptedOrigin.Store(origin.ID) }

func (g *rollbackGuard) isLossAccepted(origin persistence.Origin) bool {
	return g.acceptedOrigin.Load() == origin.ID
}

// watch turns the guard on for a master that has loaded files with this offset.
func (g *rollbackGuard) watch(offset int64) {
	g.loaded.Store(offset)
	g.state.Store(guardWatching)
}

func (g *rollbackGuard) isTripped() bool { return g.state.Load() == guardTripped }

// update turns the guard off if it no longer applies, or if the master has enough replicas to accept
// writes: from then on, promoting a replica of the old history would lose calls too.
func (g *rollbackGuard) update(applies, enoughReplicas bool) {
	switch {
	case g.state.Load() == guardOff:
	case !applies:
		g.state.Store(guardOff)
	case enoughReplicas:
		g.state.CompareAndSwap(guardWatching, guardOff)
	}
}

// guardsReplicas reports whether the server is a master with sync-replicas outside a cluster.
func (s *Server) guardsReplicas() bool {
	return s.config().SyncReplicas > 0 && s.member == nil && !s.isReplica()
}

// isBehindReplica reports whether the server must refuse writes and full resyncs.
func (s *Server) isBehindReplica() bool { return s.replicas.guard.isTripped() && s.guardsReplicas() }

// refusesRollback reports whether a replica with this history must be denied a full resync.
func (s *Server) refusesRollback(r *replica, id string, offset int64) bool {
	g, own := &s.replicas.guard, s.stream.History()
	loaded := g.loaded.Load()
	if !s.guardsReplicas() || !replication.IsTagged(id) || id == own.ID || id == own.PreviousID || offset <= loaded {
		return false
	}
	if !g.state.CompareAndSwap(guardWatching, guardTripped) && !g.isTripped() {
		if r.claim == nil { // the others look after their keys
			s.log.Warning("Replica %s is at offset %d of another history, %s. The full resync discards any calls that only it has.",
				r.name(), offset, argv.Printed([]byte(id)))
		}
		return false
	}
	s.log.Warning("Refusing to roll back replica %s: it is at offset %d, but this master restarted with data up to offset %d. "+
		"Writes and PING get NOREPLICAS. Promote the replica with the highest offset and make this server its replica, "+
		"as Sentinel will, or accept the loss with CONFIG SET sync-replicas 0.", r.name(), offset, loaded)
	s.tell((*loop).lookAtDisk)
	return true
}

// tagHistory must be called before a replica learns the replication ID.
func (s *Server) tagHistory() {
	if s.member == nil {
		s.stream.TagID()
	}
}

// snapshotPlace returns what a snapshot that begins now records of the replication stream.
func (s *Server) snapshotPlace() persistence.StreamPlace {
	switch place := s.stream.Place(); {
	case s.follower.NeedsResync(), s.follower.MovesKeysBack(): // the keys are not those of the history
	case s.isReplica():
		return place
	case s.member == nil && place.Offset > 0:
		// The keys may include changes that no replica gets. An unknown ID rules out a partial resync.
		return persistence.StreamPlace{ID: serverid.NewID(), Offset: place.Offset}
	}
	return persistence.StreamPlace{}
}

// A streamReader reads the stream for a replica, without getting ahead of the AOF.
type streamReader struct {
	*replication.Reader
	server *Server
}

// Next is Reader.Next. Only a loop may call it.
func (r *streamReader) Next() (data []byte, ok bool) {
	if data, ok = r.Reader.Next(); len(data) > 0 {
		r.server.writeOffset()
	}
	return data, ok
}

// recordsOffset reports whether the server is a master outside a cluster.
func (s *Server) recordsOffset() bool { return s.member == nil && !s.isReplica() }

// recordOffset has a master's AOF note the stream's offset with its next write. A shard gives its changes to
// the AOF before the stream, so that write has them all.
func (s *Server) recordOffset(aof *persistence.Log) {
	if s.recordsOffset() {
		aof.RecordOffset(s.stream.Offset())
	}
}

// writeOffset must be called before a replica gets the stream so far.
func (s *Server) writeOffset() {
	if aof := s.store.AOF(); aof != nil && s.recordsOffset() {
		s.recordOffset(aof)
		aof.Flush()
		return
	}
	s.flushAOF()
}
