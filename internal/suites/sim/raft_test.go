package sim

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has the log that the nodes share. The server uses hashicorp/raft, which has goroutines, locks and a clock of its own; this is
// the algorithm of the paper without snapshots and without changes of who votes. What the rules of leases depend on is the same: a leader may
// be replaced without knowing it, an entry may take long to be agreed on, and one that seems lost may be agreed on under the next leader.

const (
	// election is for how long a leader must be silent to be replaced.
	election = nodeTimeout / 3
	// heartbeat is how often a leader is heard.
	heartbeat = election / 8
)

// An entry without a change only shows which leader it comes from.
type entry struct {
	term   uint64
	change *cluster.Change
}

// raft is a node's part in the log.
type raft struct {
	node *node

	// On disk:
	term  uint64
	voted *node // in this term
	log   []entry

	leader    *node
	heard     time.Duration // when the leader was heard
	committed int           // how many entries are agreed on
	applied   int

	// Of a leader, by the number of the other node:
	has     []int           // how many entries it has on disk, for certain
	next    []int           // how many it is thought to have
	replied []time.Duration // when it was sent what it has answered last
}

// votes reports whether a node is one of those that agree.
func (n *node) votes() bool { return n.number < voters }

// isAgreed reports whether something holds for a majority.
func (r *raft) isAgreed(holds func(n *node) bool) bool {
	count := 0
	for _, n := range r.node.world.nodes[:voters] {
		if holds(n) {
			count++
		}
	}
	return count > voters/2
}

func (r *raft) leads() bool { return r.leader == r.node }

func (r *raft) lastTerm() uint64 {
	if len(r.log) == 0 {
		return 0
	}
	return r.log[len(r.log)-1].term
}

// see learns of a term. A leader of an older one is none any more.
func (r *raft) see(term uint64) {
	if term > r.term {
		r.term, r.voted, r.leader = term, nil, nil
	}
}

// keepLeader sends the others what they lack if this node leads, and otherwise sees to it that somebody does.
func (r *raft) keepLeader(p *process) {
	patience := func() time.Duration { return p.world.between(election, 2*election) }
	r.heard = p.clock()
	for limit := patience(); ; p.sleep(heartbeat) {
		switch now := p.clock(); {
		case r.leads() && !r.isAgreed(func(n *node) bool { return n == p.node || now-r.replied[n.number] < election }):
			r.leader, r.heard = nil, now
		case r.leads():
			r.replicate()
		case p.votes() && now-r.heard > limit:
			r.campaign()
			r.heard, limit = now, patience()
		}
	}
}

// campaign asks the others for their votes.
func (r *raft) campaign() {
	self := r.node
	r.see(r.term + 1)
	r.voted = self
	term, length, last, count := r.term, len(r.log), r.lastTerm(), 1
	for _, n := range self.world.nodes[:voters] {
		if n == self {
			continue
		}
		self.world.send(self, n, func() {
			if !n.raft.grants(self, term, length, last) {
				return
			}
			self.world.send(n, self, func() {
				if count++; count == voters/2+1 && r.term == term {
					r.reign()
				}
			})
		})
	}
}

// grants reports whether a node gets this one's vote. Nobody does while there is a leader.
func (r *raft) grants(candidate *node, term uint64, length int, last uint64) bool {
	if r.leader != nil && r.node.clock()-r.heard < election {
		return false
	}
	r.see(term)
	isBehind := last < r.lastTerm() || last == r.lastTerm() && length < len(r.log)
	if term < r.term || isBehind || r.voted != nil && r.voted != candidate {
		return false
	}
	r.voted, r.heard = candidate, r.node.clock()
	return true
}

// reign begins a leader's term.
func (r *raft) reign() {
	r.leader = r.node
	count := len(r.node.world.nodes)
	r.has, r.next, r.replied = make([]int, count), make([]int, count), make([]time.Duration, count)
	for i := range count {
		r.next[i], r.replied[i] = len(r.log), r.node.clock()
	}
	r.log = append(r.log, entry{term: r.term})
	r.node.world.counts["elections"]++
	r.node.world.tell("%s leads term %d", r.node, r.term)
	r.replicate()
	r.node.start(r.node.lead)
}

// replicate sends each node the entries that it lacks. It answers at once, and again when it has them on disk.
func (r *raft) replicate() {
	self, term, committed, sent := r.node, r.term, r.committed, r.node.clock()
	hears := func(seen uint64) bool {
		r.see(seen)
		return r.term == term && r.leads()
	}
	for _, n := range self.world.nodes {
		if n == self {
			continue
		}
		next := r.next[n.number]
		before, entries := uint64(0), slices.Clone(r.log[next:])
		if next > 0 {
			before = r.log[next-1].term
		}
		self.world.send(self, n, func() {
			seen, length, fits := n.raft.accept(self, term, next, before, entries, committed)
			self.world.send(n, self, func() {
				if hears(seen) {
					r.replied[n.number] = max(sent, r.replied[n.number])
					r.next[n.number] = max(length, r.has[n.number])
				}
			})
			if !fits {
				return
			}
			self.world.after(self.world.disk, func() {
				self.world.send(n, self, func() {
					if hears(seen) && length > r.has[n.number] {
						r.has[n.number] = length
						r.agree()
					}
				})
			})
		})
	}
}

// accept takes entries from a leader, if that still is one. It returns the term, how many of the leader's entries the node may have, and
// whether it has them for certain.
func (r *raft) accept(leader *node, term uint64, next int, before uint64, entries []entry, committed int) (seen uint64, length int, fits bool) {
	if r.see(term); term < r.term {
		return r.term, 0, false
	}
	r.leader, r.heard = leader, r.node.clock()
	if next > len(r.log) || next > 0 && r.log[next-1].term != before {
		return term, max(0, min(next, len(r.log))-1), false
	}
	length = next + len(entries)
	for i, e := range entries {
		if at := next + i; at == len(r.log) || r.log[at].term != e.term {
			r.log = append(r.log[:at:at], entries[i:]...)
			break
		}
	}
	r.apply(min(committed, length))
	return term, length, true
}

// agree finds out what a majority has. A leader counts only entries of its own term.
func (r *raft) agree() {
	for count := len(r.log); count > r.committed && r.log[count-1].term == r.term; count-- {
		if r.isAgreed(func(n *node) bool { return n == r.node || r.has[n.number] >= count }) {
			r.apply(count)
			return
		}
	}
}

func (r *raft) apply(committed int) {
	r.committed = max(r.committed, committed)
	for r.applied < r.committed {
		r.applied++
		r.node.apply(r.applied, &r.log[r.applied-1])
	}
}

// An outcome says what became of a change that was to be made.
type outcome struct {
	index   int
	refused error
	isMade  bool // or refused by the log
	unknown bool
}

// propose has a leader's change agreed on. It returns nothing if the node does not lead.
func (r *raft) propose(p *process, c *cluster.Change) outcome {
	if !r.leads() {
		return outcome{}
	}
	term := r.term
	r.log = append(r.log, entry{term, c})
	index := len(r.log)
	r.replicate()
	p.until(patience, func() bool { return r.applied >= index || r.term != term || !r.leads() })
	if r.applied < index || r.log[index-1].term != term {
		return outcome{unknown: true}
	}
	return outcome{index: index, isMade: true, refused: p.world.states[index].refused}
}

// verify reports whether this node still led after it was called.
func (r *raft) verify(p *process) bool {
	term, asked := r.term, p.clock()
	if r.leads() {
		r.replicate()
	}
	return p.until(election, func() bool {
		return !r.leads() || r.term != term || r.isAgreed(func(n *node) bool { return n == p.node || r.replied[n.number] >= asked })
	}) && r.leads() && r.term == term
}
