package consensus

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A transport is raft's network transport, with what this package needs beyond it. The reasons are in
// docs/dev/decisions/0011-raft.md.
type transport struct {
	*raft.NetworkTransport
	ctx  context.Context           // ends with the group
	raft atomic.Pointer[raft.Raft] // nil while it is being opened
	rpcs chan raft.RPC             // for raft's main loop

	muted atomic.Bool // see SetStalled

	pooled  int           // the most idle connections to one peer
	timeout time.Duration // of a call

	mu      sync.Mutex
	acks    map[raft.ServerID]ack // of the peers whose last call has not failed
	changed chan struct{}         // closed at the next ack

	notices map[raft.ServerID]raft.AppendEntriesRequest // see announceCommit
	stored  map[raft.ServerID]uint64                    // the last index that each peer has confirmed having
}

// An ack shows that a peer knew of no later term when, or after, a request was sent.
type ack struct {
	term uint64
	sent time.Duration // by bootTime
}

func newTransport(ctx context.Context, config *raft.NetworkTransportConfig) *transport {
	t := &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(config),
		ctx:              ctx,
		rpcs:             make(chan raft.RPC),
		pooled:           config.MaxPool,
		timeout:          config.Timeout,
		acks:             make(map[raft.ServerID]ack),
		changed:          make(chan struct{}),
		stored:           make(map[raft.ServerID]uint64),
		notices:          make(map[raft.ServerID]raft.AppendEntriesRequest),
	}
	go func() {
		for {
			select {
			case rpc := <-t.NetworkTransport.Consumer():
				t.enqueue(rpc)
			case <-ctx.Done():
				return
			}
		}
	}()
	return t
}

func (t *transport) enqueue(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.ctx.Done():
	}
}

// Consumer returns the calls that raft's main loop has to answer.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler lets heartbeats bypass raft's main loop, which may be waiting for the disk, but
// only those that change neither term nor role. The handler would change both without a lock, while
// the main loop votes or appends entries.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		r, beat := t.raft.Load(), rpc.Command.(*raft.AppendEntriesRequest)
		if r != nil && r.State() == raft.Follower && r.CurrentTerm() == beat.Term {
			handle(rpc)
		} else {
			t.enqueue(rpc)
		}
	})
}

// call makes a call, and repeats it until it has had a new connection. raft's pool keeps connections to
// a peer that has restarted, and raft asks for a vote only once in an election. A call that arrives
// twice does no harm. One that has timed out is not repeated.
func (t *transport) call(send func() error) error {
	began := bootTime()
	for stale := 0; ; stale++ {
		err := send()
		_, wasNew := errors.AsType[dialError](err)
		if err == nil || wasNew || stale == t.pooled || bootTime()-began >= t.timeout {
			return err
		}
	}
}

// RequestPreVote asks whether a peer would vote for this node.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	return t.callUnlessMuted(func() error { return t.NetworkTransport.RequestPreVote(id, to, q, a) })
}

// RequestVote asks for a peer's vote.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	return t.callUnlessMuted(func() error { return t.NetworkTransport.RequestVote(id, to, q, a) })
}

// TimeoutNow tells this leader's successor to begin an election.
func (t *transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return t.call(func() error { return t.NetworkTransport.TimeoutNow(id, to, q, a) })
}

// sendEntries is AppendEntries without its records.
func (t *transport) sendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	return t.callUnlessMuted(func() error { return t.NetworkTransport.AppendEntries(id, to, q, a) })
}

// AppendEntries sends entries or a heartbeat, and records the peer's acknowledgement.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	sent := bootTime()
	err := t.sendEntries(id, to, q, a)
	t.mu.Lock()
	if last := q.PrevLogEntry + uint64(len(q.Entries)); err == nil && a.Success && last > 0 {
		t.stored[id] = last
	}
	switch {
	case sent < t.acks[id].sent: // a later call has overtaken this one
	case err != nil || a.Term != q.Term:
		delete(t.acks, id)
	default:
		t.acks[id] = ack{q.Term, sent}
		close(t.changed)
		t.changed = make(chan struct{})
	}
	t.mu.Unlock()
	if err == nil && a.Success && len(q.Entries) > 0 {
		t.noteStored(id, q)
	}
	if isHeartbeat := q.PrevLogEntry == 0 && len(q.Entries) == 0; err != nil && !isHeartbeat {
		t.awaitPeer(id, q.Term)
	}
	return err
}

// InstallSnapshot sends a snapshot.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.NetworkTransport.InstallSnapshot(id, to, q, a, data)
	if err != nil {
		t.awaitPeer(id, q.Term)
	}
	return err
}

// awaitPeer delays a failure until the peer answers heartbeats again, or needs no more entries from
// this node. After each failure raft doubles its pause, up to 10 seconds, which a returning node would
// have to wait for the log. This way an outage counts as one failure.
func (t *transport) awaitPeer(id raft.ServerID, term uint64) {
	since := bootTime()
	t.await(t.ctx, term, func(servers []raft.Server) bool {
		return t.hasAcked(id, term, since) || !slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
	})
}

// hasAcked reports whether a peer has acknowledged a request of a term that was sent at since or later.
func (t *transport) hasAcked(id raft.ServerID, term uint64, since time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.acks[id]
	return last.term == term && last.sent >= since
}

// hasStored reports whether a peer has the entries up to an index. One whose disk hangs still answers heartbeats.
func (t *transport) hasStored(id raft.ServerID, index uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stored[id] >= index
}

// await waits for a condition on the acknowledgements and the group's members. It returns false if
// this node stops leading in that term first, or ctx ends.
func (t *transport) await(ctx context.Context, term uint64, holds func(servers []raft.Server) bool) bool {
	for r := t.raft.Load(); r != nil && ctx.Err() == nil; {
		t.mu.Lock()
		changed := t.changed
		t.mu.Unlock()
		done := holds(r.GetConfiguration().Configuration().Servers)
		if r.State() != raft.Leader || r.CurrentTerm() != term {
			return false
		}
		if done {
			return true
		}
		select {
		case <-changed:
		case <-time.After(fastestElection):
		case <-ctx.Done():
		}
	}
	return false
}

// isMajority reports whether something holds for more than half of the servers that vote.
func isMajority(servers []raft.Server, holds func(id raft.ServerID) bool) bool {
	voters, count := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; holds(s.ID) {
			count++
		}
	}
	return count > voters/2
}
