package lifecycle

import "time"

// This file has the roles of a cluster's node, which follow from the map. For a planned failover the
// master pauses its clients, the replica catches up and has the map changed, and the clients resume.

// MapChanged gives a node the role that the map has for it. The sender holds all shards.
type MapChanged struct {
	Index     uint64
	MasterID  string // empty if the node is a master
	Master    Address
	SameShard bool // by the last map, that master and this node had the same keys
	Link           // to the last master
}

func (e MapChanged) apply(t *transition) error {
	master, replica := Master, Replica
	if t.Role.IsPaused() {
		master, replica = PausedMaster, PausedReplica
	}
	switch {
	case e.MasterID == "" && t.Role == Pausing:
	case e.MasterID == "":
		t.promote(master)
	case e.MasterID != t.masterID || e.Master != t.Master:
		// A master that has moved or was replaced may come back empty, so this node's keys still count.
		var synced time.Duration
		if e.SameShard {
			synced = t.LastSynced(t.now, e.Link)
		}
		if t.Role == Master || t.Role == Pausing {
			t.DeposedAt = e.Index
		}
		t.masterID, t.syncedAt = e.MasterID, synced
		t.follow(replica, e.Master)
	}
	return nil
}

// A Link is the condition of a replica's link to its master. A master has the zero value.
type Link struct {
	IsUp        bool
	DownSince   time.Duration // not positive if it has never been up
	KeysDropped bool          // to make room for a full resync, which has not finished
}

// LastSynced returns when the node last had all keys of its master, or of the replica that it has
// paused for. It returns 0 if the node never had them, or has dropped them.
func (s *State) LastSynced(now time.Duration, link Link) time.Duration {
	switch {
	case link.KeysDropped:
		return 0
	case s.Role == PausedMaster, link.IsUp:
		return now
	}
	return max(link.DownSince, s.syncedAt)
}

// IsCopy reports whether the node is a replica that had its master's keys less than maxAge before now.
func (s *State) IsCopy(now time.Duration, link Link, maxAge time.Duration) bool {
	synced := s.LastSynced(now, link)
	return s.Role.Follows() && synced > 0 && now-synced < maxAge
}

// PauseClients is a replica's request that its master stop, so that it can take over without a loss.
type PauseClients struct{}

func (PauseClients) apply(t *transition) error {
	if t.Role.Follows() {
		return Refusal("ERR This node is no master")
	}
	if t.Role == Master {
		t.Role = Pausing
	}
	return nil
}

// ClientsPaused says that the loops have finished the calls that were under way at PauseClients.
type ClientsPaused struct{}

func (ClientsPaused) apply(t *transition) error {
	if t.Role != Pausing && t.Role != PausedMaster {
		return Refusal("ERR The master has not paused in time: try again")
	}
	t.Role = PausedMaster
	return nil
}

// ResumeClients ends that pause, because the replica has taken over or its time is up.
type ResumeClients struct{}

func (ResumeClients) apply(t *transition) error {
	switch t.Role {
	case Pausing, PausedMaster:
		t.Role = Master
	case PausedReplica:
		t.Role = Replica
	}
	return nil
}
