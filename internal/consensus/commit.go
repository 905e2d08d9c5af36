package consensus

import "github.com/hashicorp/raft"

// This file tells followers at once that an entry is committed. Until they know, they would send clients
// back to where the leader sends them. raft tells them only with the next entry or after CommitTimeout,
// and an entry made for that purpose would double the writes to disk.

// noteStored records that a follower has stored the entries of a request.
func (t *transport) noteStored(id raft.ServerID, q *raft.AppendEntriesRequest) {
	notice, last := *q, q.Entries[len(q.Entries)-1]
	notice.Entries, notice.PrevLogEntry, notice.PrevLogTerm = nil, last.Index, last.Term
	t.mu.Lock()
	t.notices[id] = notice
	t.mu.Unlock()
	t.announceCommit() // a majority may have been quicker
}

// announceCommit sends the commit index to the followers that have stored entries up to it and have not
// been told. The request is the one that raft sends after CommitTimeout, so it may be lost or late.
func (t *transport) announceCommit() {
	r := t.raft.Load()
	if r == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	committed := r.CommitIndex()
	term := r.CurrentTerm() // read second: in a later term, other entries may be committed at those indexes
	for id, notice := range t.notices {
		index := min(committed, notice.PrevLogEntry)
		if notice.Term != term || index <= notice.LeaderCommitIndex {
			continue
		}
		notice.LeaderCommitIndex = index
		t.notices[id] = notice
		go func() {
			_ = t.sendEntries(id, raft.ServerAddress(id), &notice, new(raft.AppendEntriesResponse))
		}()
	}
}
