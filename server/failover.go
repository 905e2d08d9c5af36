package server

import (
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/masterlink"
)

// This file hands the part of the master over to a replica, for FAILOVER.
//
// Writes wait meanwhile. Once a replica has the whole stream, the server becomes its replica, in the same step over all shards that has
// found this out. So nothing is lost that a client was told. Then the server asks for the stream with PSYNC ... FAILOVER, by which the
// other becomes the master. If that refuses, the server is the master again. If it can't be reached, the server keeps trying until
// FAILOVER ABORT, as Redis does: it can't know whether the other has taken over.

// failoverLook is how often the server looks whether a replica has caught up.
const failoverLook = time.Millisecond

// A failover is a FAILOVER that is under way: the server waits for a replica, or already follows it and asks it to take over.
type failover struct {
	host  string // of the replica that is to be the master; "": any
	port  int
	until time.Duration // how long to wait for it, by the server's uptime; 0: for ever
	force bool          // hand over after that time anyway
}

// String describes the replica in the log.
func (f *failover) String() string {
	if f.host == "" {
		return "any replica"
	}
	return net.JoinHostPort(f.host, strconv.Itoa(f.port))
}

// failOver waits until a replica has the whole stream, and hands over to it.
func (s *Server) failOver(f *failover) {
	for s.failover.Load() == f && !s.isReplica() {
		isLate := f.until > 0 && s.clock.Uptime() >= f.until
		if _, _, ready := s.successor(f); ready || isLate {
			s.shards.ExclusivelyAll(waitForShard, func() { s.handOver(f, isLate) })
		}
		select {
		case <-time.After(failoverLook):
		case <-s.stopped:
			return
		}
	}
}

// successor returns the address of a replica that may take over and has the whole stream.
func (s *Server) successor(f *failover) (host string, port int, found bool) {
	offset := s.stream.Offset()
	for _, r := range s.replicas.standings(s.clock.Now()) {
		if r.phase == isOnline && r.acked == offset && f.means(&r) {
			return r.ip, int(r.port), true
		}
	}
	return "", 0, false
}

// means reports whether FAILOVER has named this replica, or none.
func (f *failover) means(r *standing) bool {
	return f.host == "" || f.host == r.ip && int64(f.port) == r.port
}

// handOver makes the server follow a replica that has the whole stream. If there is none, it changes nothing, unless it is too late to
// wait for one. The caller has all shards.
func (s *Server) handOver(f *failover, isLate bool) {
	if s.failover.Load() != f || s.isReplica() {
		return // it was aborted a moment ago
	}
	s.shards.HandOver(s.clock.Now())
	host, port, ready := s.successor(f)
	switch {
	case ready:
		s.log.Notice("Failover target %s:%d is synced, failing over.", host, port)
	case !isLate:
		return
	case !f.force:
		s.abortFailover(f, "Replica never caught up before timeout")
		return
	default:
		host, port = f.host, f.port
		s.log.Notice("Failover to %s:%d time out exceeded, failing over.", host, port)
	}
	s.becomeReplica(host, port, f)
}

// abortFailover ends a failover whose replica has not taken over. The caller has all shards.
func (s *Server) abortFailover(f *failover, reason string) {
	if f == nil || !s.failover.CompareAndSwap(f, nil) {
		return
	}
	s.log.Notice("Aborting failover. %s", reason)
	s.becomeMaster()
	s.tell((*loop).lookAround)
}

// askedToTakeOver returns what the link to the replica of f needs to know of it; nil for nil.
func (s *Server) askedToTakeOver(f *failover) masterlink.Failover {
	if f == nil {
		return nil
	}
	return func() (settle func(refusal error)) {
		if s.failover.Load() != f {
			return nil
		}
		return func(refusal error) { s.settleFailover(f, refusal) }
	}
}

// settleFailover draws the conclusion from how the other has answered PSYNC ... FAILOVER.
func (s *Server) settleFailover(f *failover, refusal error) {
	switch {
	case refusal == nil:
		if s.failover.CompareAndSwap(f, nil) {
			s.tell((*loop).lookAround)
		}
	case errors.Is(refusal, replication.ErrNotNow):
		s.shards.ExclusivelyAll(waitForShard, func() { s.abortFailover(f, "Failover target rejected psync request") })
	}
}

// succeedMaster makes the server the master because its own master asks for that. The caller has all shards.
func (s *Server) succeedMaster(id string) error {
	history := s.stream.History()
	switch {
	case !s.isReplica() && id == history.PreviousID:
		return nil // it has done so already, and the master has missed the answer
	case !s.isReplica():
		return argv.ReplyError("ERR PSYNC FAILOVER can't be sent to a master.")
	case id != history.ID:
		return argv.ReplyError("ERR PSYNC FAILOVER replid must match my replid.")
	case s.stream.LeftOut():
		s.log.Warning("Failover refused: the master has keys that are no limits, and would lose them as a replica of this server")
		return argv.ReplyError("ERR this server keeps limits only, and your other keys would be lost.")
	case s.store.DiskTrouble(s.config()) != nil:
		s.log.Warning("Failover refused: the disk is failing, and as a master this server would answer calls with MISCONF")
		return argv.ReplyError("ERR this server's disk is failing, and it would refuse all writes.")
	}
	s.becomeMaster()
	return nil
}

// failoverState returns master_failover_state for INFO.
func (s *Server) failoverState() string {
	switch {
	case s.failover.Load() == nil:
		return "no-failover"
	case s.isReplica():
		return "failover-in-progress"
	}
	return "waiting-for-sync"
}
