package lifecycle

import (
	"strconv"
	"strings"
)

// A Role says where a server's changes come from, and whether that is about to change.
type Role uint8

// The roles. The package comment describes them.
const (
	Master Role = iota
	AwaitingReplica
	Demoting
	Pausing
	PausedMaster
	PausedReplica
	Replica
)

// String returns the name of the constant.
func (r Role) String() string {
	return [...]string{"Master", "AwaitingReplica", "Demoting", "Pausing", "PausedMaster", "PausedReplica", "Replica"}[r]
}

// Follows reports whether the server has a master.
func (r Role) Follows() bool { return r == Demoting || r == PausedReplica || r == Replica }

// IsFailingOver reports whether a FAILOVER is under way.
func (r Role) IsFailingOver() bool { return r == AwaitingReplica || r == Demoting }

// IsPaused reports whether no call is under way or can begin, so that the node needs no lease.
func (r Role) IsPaused() bool { return r == PausedMaster || r == PausedReplica }

// A Pause says which commands wait.
type Pause uint8

// The kinds of pause.
const (
	PauseNone Pause = iota
	PauseWrites
	PauseAll
)

// Pause returns which commands wait in this role.
func (r Role) Pause() Pause {
	switch r {
	case AwaitingReplica, Demoting:
		return PauseWrites
	case Pausing, PausedMaster, PausedReplica:
		return PauseAll
	}
	return PauseNone
}

// An Address is where a server listens.
type Address struct {
	Host string
	Port int
}

// String returns host:port, with an IPv6 address in brackets.
func (a Address) String() string {
	if strings.Contains(a.Host, ":") {
		return "[" + a.Host + "]:" + strconv.Itoa(a.Port)
	}
	return a.Host + ":" + strconv.Itoa(a.Port)
}

// ReplicaOf is REPLICAOF host port, or that directive. The sender holds all shards.
type ReplicaOf struct{ Master Address }

func (e ReplicaOf) apply(t *transition) error {
	if err := t.CheckReplicaOf(); err != nil {
		return err
	}
	t.follow(Replica, e.Master)
	return nil
}

// ReplicaOfNoOne is REPLICAOF NO ONE. The sender holds all shards.
type ReplicaOfNoOne struct{}

func (ReplicaOfNoOne) apply(t *transition) error {
	if err := t.CheckReplicaOf(); err != nil {
		return err
	}
	t.promote(Master)
	return nil
}

// CheckReplicaOf returns why REPLICAOF is refused whatever its arguments, or nil.
func (s *State) CheckReplicaOf() error {
	switch {
	case s.InCluster:
		return Refusal("ERR REPLICAOF not allowed in cluster mode.")
	case s.Role.IsFailingOver():
		return Refusal("ERR REPLICAOF not allowed while failing over.")
	}
	return nil
}

// follow changes to a role that has a master.
func (t *transition) follow(role Role, master Address) {
	t.Role, t.Master = role, master
	t.do(BecomeReplica{Master: master, FailoverID: t.Failover.ID})
}

// promote changes to a role that has no master, and ends any FAILOVER.
func (t *transition) promote(role Role) {
	if t.Role.Follows() {
		t.promotedAt = t.now
		t.do(BecomeMaster{})
	}
	t.Role, t.Failover = role, Failover{}
	t.Master, t.masterID, t.syncedAt = Address{}, "", 0
}
