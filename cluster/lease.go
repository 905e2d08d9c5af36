package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file decides which master may decide, and who takes over from one that is silent. All times are a node's own, by a clock that never
// goes back and runs at the same speed on all nodes, to within skewPercent.
//
// A node asks the leader for a lease again and again, and decides until it has had none for L, counted from when it ASKED. The leader has
// nobody take over before W has passed since it RECEIVED the last request that it granted, and W is a little longer than L. So whatever
// is late or lost, the lease has run out before. A new leader does not know what the one before has granted, so it waits for W first. An
// old one that does not know yet that it was replaced must not grant: see package consensus, which has it verified after each request.
//
// Nodes may differ in L. So the map has each node's L, and no lease is granted that is longer than the map says.

const (
	// skewPercent is how much faster the clock of one node may be than that of another.
	skewPercent = 1
	// leaseSlack covers the resolution of clocks.
	leaseSlack = 10 * time.Millisecond
)

// WaitFor returns how long a leader waits for a node whose leases last that long.
func WaitFor(lease time.Duration) time.Duration {
	return lease + lease*skewPercent/100 + leaseSlack
}

// A Lease is a node's own right to decide, by its own clock.
//
// A master can promise to stop for a replica that is to take over. Nobody knows when the log will have that; so the node goes on only after
// the log has an entry, Resume, that makes the promise void. So does a new process, which does not know what the one before it has said.
type Lease struct {
	until    time.Duration
	notFrom  time.Duration // the node waits for its replica until then
	promises int           // made, or perhaps made by the process before this one
	void     int           // how many of them are void
	granted  bool          // the process has had a lease
}

// A Step is what a node has to do for its lease.
type Step int

// The steps.
const (
	Wait  Step = iota
	GoOn       // have the log make the promises void
	Renew      // ask the leader for a lease
)

// NewLease returns the lease of a process that has just started.
func NewLease() Lease { return Lease{promises: 1} }

// Next returns what to do now. Whoever has done it says so with the number.
func (l *Lease) Next(now time.Duration) (step Step, number int) {
	switch {
	case now < l.notFrom:
		return Wait, l.promises
	case l.void < l.promises:
		return GoOn, l.promises
	}
	return Renew, l.promises
}

// Extend takes a lease that was granted, unless the node has promised something since it asked.
func (l *Lease) Extend(number int, until time.Duration) {
	if number == l.promises {
		l.until, l.granted = until, true
	}
}

// Resume notes that the promises up to that number are void.
func (l *Lease) Resume(number int) { l.void = max(l.void, number) }

// Yield promises to stop for a replica, which has so long to take over.
func (l *Lease) Yield(now, patience time.Duration) {
	l.until, l.notFrom = min(l.until, now), now+patience
	l.promises++
}

// Follow notes that the node is no master, so nobody has it wait any longer.
func (l *Lease) Follow() { l.notFrom = 0 }

// IsNew reports whether the process has had no lease yet.
func (l *Lease) IsNew() bool { return !l.granted }

// Until returns when the lease ends, if no other comes.
func (l *Lease) Until() time.Duration { return l.until }

// A Report is what a node says of itself when it asks for a lease.
type Report struct {
	Node     string
	Boot     string        // differs after each start
	IsNew    bool          // it has had no lease since then
	Lease    time.Duration // how long a lease is to last
	Index    uint64        // of its map
	Offset   int64         // how much of its master's changes it has
	IsCopy   bool          // it has followed its master until now, or until that fell silent
	Priority int           // among its master's replicas: the lowest takes over; 0: never
	Forgets  bool          // a restart loses changes that it has answered

	DiskFails bool `json:",omitempty"` // its AOF or its snapshots can't be written
	Refuses   bool `json:",omitempty"` // and its settings make it refuse decisions for that reason

	// WasCopy and IsComplete hold only as of the map with Index.
	HasSynced    bool `json:",omitempty"` // it is a replica that has had its shard's keys, however long ago
	WasCopy      bool `json:",omitempty"` // it was a copy when its master's last lease ended
	IsComplete   bool `json:",omitempty"` // its master has stopped, and it has all that the master had
	DoubtsMaster bool `json:",omitempty"` // no leader has told it that its master's files lack nothing
	IsSlow       bool `json:",omitempty"` // it is waiting for something, such as its disk, and may be about to stall
	IsStopping   bool `json:",omitempty"` // it has been asked to shut down
	WasSaved     bool `json:",omitempty"` // its last process stopped as the master, and saved all that it had

	IsLoading     bool              `json:",omitempty"` // so the next two are not known yet
	IsEmpty       bool              `json:",omitempty"` // it has no keys
	Revision      revision.Revision `json:",omitzero"`  // of its keys
	SavedRevision revision.Revision `json:",omitzero"`  // what its files once had, by nodes.conf
	MachineTime   int64             `json:",omitempty"` // Unix ns
}

// A Watch is what the leader knows of the nodes.
type Watch struct {
	since  time.Duration // when it began to lead
	nodes  map[string]*sighting
	barred map[string]int           // how many changes are being made that rely on a node's having no lease
	joined map[string]time.Duration // when nodes were added under this leader
	accuse string                   // the node that the last change of Next is about
}

// A sighting is what a node has said last.
type sighting struct {
	Report
	heard    time.Duration // the leader's time
	booted   time.Duration // when this boot was first heard
	granted  time.Duration // when the last request came that was granted; 0: none
	trusted  string        // the boot that was granted it
	loaded   time.Duration // when this boot was last heard to be loading, or else booted
	standing standing      // of a master that has restarted
	unsaved  bool          // the files of the trusted boot may lack calls that it has answered
}

// NewWatch begins a leader's watch.
func NewWatch(now time.Duration) *Watch {
	return &Watch{since: now, nodes: make(map[string]*sighting), barred: make(map[string]int), joined: make(map[string]time.Duration)}
}

// Expect notes that a node is joining. It brings a lease of its own, and is not silent before that ends.
func (w *Watch) Expect(id string, now time.Duration) { w.joined[id] = now }

// Hear takes a node's report, which came at that time, and reports whether the node gets a lease. Not if its map is from before an entry
// that took slots from it, not if it has just restarted while a replica has what it has forgotten, and not while anybody may rely on its having
// none: the map says that it has failed, or a change is being made because of that.
func (w *Watch) Hear(t *Topology, r *Report, at, lease time.Duration) (granted bool) {
	n, before := t.Node(r.Node), w.nodes[r.Node]
	if n == nil {
		return false
	}
	if n.IsMaster() && r.HasSynced && r.Index < n.Since {
		return false // it is promoted, and counts as silent until it knows: its Raft log may have failed
	}
	seen := &sighting{Report: *r, heard: at, booted: at, loaded: at}
	if before != nil {
		seen.granted, seen.trusted, seen.unsaved = before.granted, before.trusted, before.unsaved
		if before.Boot == r.Boot {
			seen.booted = before.booted
		}
		if before.Boot == r.Boot && !r.IsLoading {
			seen.loaded = before.loaded
		}
	}
	w.nodes[r.Node] = seen
	if r.IsNew && r.Boot != seen.trusted && n.IsMaster() {
		seen.standing, _ = w.judgeRestart(t, n, at, lease)
	}
	if n.Failed || seen.standing != keepsSlots || r.Index < n.Lost || w.barred[r.Node] > 0 || w.accuse == r.Node {
		return false
	}
	if r.Lease > n.Lease {
		return false // until Next has had it recorded
	}
	seen.granted, seen.trusted, seen.unsaved = max(at, seen.granted), r.Boot, r.DiskFails || r.Forgets
	return true
}

// expectsReplicas reports whether a replica may still be heard for the first time since its master was
// lost. What it said before does not show which keys it has, nor that it has outlived the master.
func (w *Watch) expectsReplicas(t *Topology, master *Node, lost, now, lease time.Duration) bool {
	return slices.ContainsFunc(t.Replicas(master.ID), func(n *Node) bool {
		seen := w.nodes[n.ID]
		if seen == nil {
			return !n.Failed && now-max(w.since, w.joined[n.ID]) <= max(lease, n.Lease)
		}
		return w.IsHeard(n.ID, now, lease) && (seen.heard < lost || seen.WasCopy && !seen.IsCopy && seen.Index < t.Index && now-lost <= lease)
	})
}

// isSilent reports whether a node has no lease any more.
func (w *Watch) isSilent(n *Node, now, lease time.Duration) bool {
	return now > w.leaseEnd(n, lease)
}

// leaseEnd returns until when a node may have a lease, if it gets no other.
func (w *Watch) leaseEnd(n *Node, lease time.Duration) time.Duration {
	last, lease := max(w.since, w.joined[n.ID]), max(lease, n.Lease)
	if seen := w.nodes[n.ID]; seen != nil {
		last, lease = max(last, seen.granted), max(lease, seen.Lease)
	}
	return last + WaitFor(lease)
}

// IsHeard reports whether a node was heard from lately.
func (w *Watch) IsHeard(id string, now, lease time.Duration) bool {
	seen := w.nodes[id]
	return seen != nil && now-seen.heard <= max(lease, seen.Lease)
}

// Next returns the next change that the leader should make because of who is silent, or nil. The node gets no lease before Next is called
// again: it may come back while the others still agree on the change.
func (w *Watch) Next(t *Topology, now, lease time.Duration) *Change {
	next := w.next(t, now, lease)
	if w.accuse = ""; next != nil && (next.Action != Alive || next.Lease != 0 && next.Lease < t.Node(next.Node).Lease) {
		w.accuse = next.Node
	}
	return next
}

func (w *Watch) next(t *Topology, now, lease time.Duration) *Change {
	for i := range t.nodes {
		n := &t.nodes[i]
		silent, seen := w.isSilent(n, now, lease), w.nodes[n.ID]
		isGone := silent && !w.IsHeard(n.ID, now, lease)
		// Half a lease after its last report, a master has missed the next.
		if isGone && seen != nil && w.expectsReplicas(t, n, seen.heard+max(lease, seen.Lease)/2, now, lease) {
			continue
		}
		var heir *Node
		switch {
		case !n.IsMaster():
		case isGone && len(t.Slots(n.ID)) > 0:
			heir = w.successor(t, n, now, lease)
		case !isGone && seen != nil && seen.standing == givesWay:
			_, heir = w.judgeRestart(t, n, now, lease)
		}
		if heir != nil {
			return &Change{Action: Promote, By: heir.ID, Node: n.ID, AsOf: t.Index}
		}
		switch {
		case isGone && !n.Failed:
			return &Change{Action: Fail, Node: n.ID}
		case !w.IsHeard(n.ID, now, lease):
		case seen.Lease > n.Lease, seen.Lease > 0 && seen.Lease < n.Lease && seen.Index == t.Index: // a late report must not shorten it
			return &Change{Action: Alive, Node: n.ID, Lease: seen.Lease}
		case n.Failed:
			return &Change{Action: Alive, Node: n.ID}
		}
	}
	return nil
}

// Rest returns for how long Next has nothing new to say, unless Hear refuses a lease meanwhile; 0 if it may at any time.
func (w *Watch) Rest(t *Topology, now, lease time.Duration) time.Duration {
	rest := lease
	for i := range t.nodes {
		n := &t.nodes[i]
		if n.Failed || w.accuse == n.ID {
			return 0
		}
		rest = min(rest, w.leaseEnd(n, lease)-now+1)
	}
	return max(0, rest)
}

// Bar has a node get no lease until Admit is called as often.
func (w *Watch) Bar(id string) { w.barred[id]++ }

// Admit undoes Bar.
func (w *Watch) Admit(id string) { w.barred[id]-- }

// Depose returns the change by which a replica takes over from a master that is barred, or nil while that may still have a lease, from this
// leader or from one before. The map is the one with which the wait has begun.
func (w *Watch) Depose(t *Topology, master, replica string, now, lease time.Duration) *Change {
	if w.isSilent(cmp.Or(t.Node(master), &Node{ID: master}), now, lease) {
		return &Change{Action: Promote, By: replica, AsOf: t.Index}
	}
	return nil
}
