package lifecycle

import (
	"slices"
	"time"
)

// This file has the command FAILOVER, by which a standalone master and a replica swap their roles.
//
// Writes wait meanwhile. Once a replica has the whole stream, the master becomes its replica, and asks
// for the stream with PSYNC ... FAILOVER, which promotes the other. If that refuses, the server is the
// master again. If it can't be reached, the server keeps trying until FAILOVER ABORT, as Redis does,
// since it can't know whether the other has taken over.

// A Failover is one FAILOVER command.
type Failover struct {
	ID       int           // from 1 on; Step sets it
	Target   Address       // without a host, any replica will do
	Deadline time.Duration // for the target to catch up; 0: none
	Force    bool          // follow the target after the deadline anyway
}

// A Peer is a replica as its master sees it.
type Peer struct {
	Address
	IsOnline bool  // its full resync is over
	Offset   int64 // that it has acknowledged
}

func (f Failover) allows(p Peer) bool { return f.Target.Host == "" || f.Target == p.Address }

// ErrFailoverInCluster is the reply to any FAILOVER on a node of a cluster.
const ErrFailoverInCluster = Refusal("ERR FAILOVER not allowed in cluster mode.")

// BeginFailover is the command. Its refusals are in Redis's order.
type BeginFailover struct {
	Failover
	Replicas []Peer
}

func (e BeginFailover) apply(t *transition) error {
	hasTarget, target := e.Target.Host != "", slices.IndexFunc(e.Replicas, e.allows)
	switch {
	case t.InCluster:
		return ErrFailoverInCluster
	case t.Role.IsFailingOver():
		return Refusal("ERR FAILOVER already in progress.")
	case t.Role.Follows():
		return Refusal("ERR FAILOVER is not valid when server is a replica.")
	case len(e.Replicas) == 0:
		return Refusal("ERR FAILOVER requires connected replicas.")
	case e.Force && (e.Deadline == 0 || !hasTarget):
		return Refusal("ERR FAILOVER with force option requires both a timeout and target HOST and IP.")
	case target < 0:
		return Refusal("ERR FAILOVER target HOST and PORT is not a replica.")
	case hasTarget && !e.Replicas[target].IsOnline:
		return Refusal("ERR FAILOVER target replica is not online.")
	}
	t.failovers++
	e.ID = t.failovers
	t.Role, t.Failover = AwaitingReplica, e.Failover
	if hasTarget {
		t.notice("FAILOVER requested to %s.", e.Target)
	} else {
		t.notice("FAILOVER requested to any replica.")
	}
	t.do(WatchReplicas{e.ID})
	return nil
}

// AwaitsReplica reports whether that failover still waits for a replica to catch up.
func (s *State) AwaitsReplica(failoverID int) bool {
	return s.Role == AwaitingReplica && s.Failover.ID == failoverID
}

// CheckReplicas says how far the replicas are. The sender has held all shards since it read the offset.
type CheckReplicas struct {
	FailoverID int
	Offset     int64 // the end of the master's stream
	Replicas   []Peer
}

func (e CheckReplicas) apply(t *transition) error {
	if !t.AwaitsReplica(e.FailoverID) {
		return nil
	}
	f := t.Failover
	synced := slices.IndexFunc(e.Replicas, func(p Peer) bool { return f.allows(p) && p.IsOnline && p.Offset == e.Offset })
	switch {
	case synced >= 0:
		to := e.Replicas[synced].Address
		t.notice("Failover target %s:%d is synced, failing over.", to.Host, to.Port)
		t.follow(Demoting, to)
	case f.Deadline == 0 || t.now < f.Deadline:
	case f.Force:
		t.notice("Failover to %s:%d time out exceeded, failing over.", f.Target.Host, f.Target.Port)
		t.follow(Demoting, f.Target)
	default:
		return AbortFailover{f.ID, "Replica never caught up before timeout"}.apply(t)
	}
	return nil
}

// AbortFailover ends a failover whose target has not taken over. The sender holds all shards.
type AbortFailover struct {
	FailoverID int
	Reason     string
}

func (e AbortFailover) apply(t *transition) error {
	if !t.Role.IsFailingOver() || t.Failover.ID != e.FailoverID {
		return Refusal("ERR No failover in progress.")
	}
	t.notice("Aborting failover. %s", e.Reason)
	t.promote(Master)
	return nil
}

// FailoverAccepted says that the target has taken over.
type FailoverAccepted struct{ FailoverID int }

func (e FailoverAccepted) apply(t *transition) error {
	if t.Role == Demoting && t.Failover.ID == e.FailoverID {
		t.Role, t.Failover = Replica, Failover{}
	}
	return nil
}

// PsyncFailover is PSYNC ... FAILOVER, as the target gets it. The sender holds all shards.
type PsyncFailover struct {
	AskedID        string // the replication ID in the command
	ID, PreviousID string // this server's
	LacksKeys      bool   // it has left out keys, functions or commands of the master
	DiskFails      bool   // and would make it refuse writes
}

func (e PsyncFailover) apply(t *transition) error {
	switch {
	case t.InCluster: // only the map promotes a node
		return ErrFailoverInCluster
	case !t.Role.Follows() && e.AskedID == e.PreviousID:
		return nil // it has taken over already, and the old master has missed the answer
	case !t.Role.Follows():
		return Refusal("ERR PSYNC FAILOVER can't be sent to a master.")
	case e.AskedID != e.ID:
		return Refusal("ERR PSYNC FAILOVER replid must match my replid.")
	case e.LacksKeys:
		t.warn("Failover refused: this server has skipped keys, functions or commands, whose data the master would lose as its replica")
		return Refusal("ERR this server has skipped some of your data, which would be lost. Its log says what.")
	case e.DiskFails:
		t.warn("Failover refused: the disk is failing, and as a master this server would answer calls with MISCONF")
		return Refusal("ERR this server's disk is failing, and it would refuse all writes.")
	}
	t.promote(Master)
	return nil
}
