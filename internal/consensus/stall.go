package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// This file takes a server that has stalled out of the cluster's way. raft sends heartbeats from
// goroutines of their own, so a leader whose disk hangs would otherwise lead for ever.

var errStalled = errors.New("this node has stalled")

// SetStalled says whether the server has stopped making progress. While it has, the node asks for no
// lease, and neither leads nor stands for election unless it is the only voter. It still votes if it can.
// SetStalled does not wait.
func (m *Member) SetStalled(stalled bool) {
	g := m.group.Load()
	if g == nil {
		return
	}
	g.stalled.Store(stalled)
	mute := stalled && len(g.voters()) > 1
	if mute && !g.transport.muted.Load() && g.raft.State() == raft.Leader {
		go g.startElection(g.liveVoters())
	}
	g.transport.muted.Store(mute)
}

// liveVoters returns the other voters that answer this leader's heartbeats and ask for leases.
func (g *group) liveVoters() (ids []raft.ServerID) {
	since := bootTime() - electionAfter(g.lease())
	for _, id := range g.voters() {
		if g.transport.hasAcked(raft.ServerID(id), g.raft.CurrentTerm(), since) && g.hears(id) {
			ids = append(ids, raft.ServerID(id))
		}
	}
	return ids
}

// startElection tells one candidate not to wait for the election timeout, in which the leases of healthy
// masters could run out. raft's own transfer of the leadership needs its main loop, which may be stuck.
func (g *group) startElection(candidates []raft.ServerID) {
	q := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.self), Addr: []byte(g.self)}}
	g.wait(lastHeartbeats)
	if len(candidates) > 0 {
		_ = g.transport.TimeoutNow(candidates[0], raft.ServerAddress(candidates[0]), &q, new(raft.TimeoutNowResponse))
	}
}

// lastHeartbeats is the time for heartbeats that are under way, which would make a candidate give up.
const lastHeartbeats = 10 * time.Millisecond

// callUnlessMuted is call for what makes or keeps this node the leader.
func (t *transport) callUnlessMuted(send func() error) error {
	if t.muted.Load() {
		return errStalled
	}
	return t.call(send)
}
