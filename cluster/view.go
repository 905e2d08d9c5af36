package cluster

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

// Names of cluster-preferred-endpoint-type: how clients are told where a node is.
const (
	ByIP       = "ip"
	ByHostname = "hostname"
	Unknown    = "unknown-endpoint" // where the client has found the cluster
)

// Rules are the settings of one node that say what it answers.
type Rules struct {
	NeedsAllSlots bool   // answer nothing while any slot can't be served
	ReadsWhenDown bool   // answer reads all the same
	Endpoint      string // ByIP, ByHostname or Unknown
}

// A View is a Topology as one of its nodes sees it. Like that, it never changes.
type View struct {
	*Topology
	Rules
	Self   *Node // nil: the node was forgotten
	IsDown bool  // slots lack an owner that can be reached, and the rules demand all, or none has one
	Census Census
	served Served

	silent       []string         // IDs of nodes that seem to have failed, while there is no leader to say so
	withoutLease *View            // nil: this is it
	handedOver   map[int]handover // slots that this node has just given to another, and when: see Succeed
}

// Served are the slots that a node decides on without looking at anything else: it owns them, and they are not on their way
// elsewhere. All calls are checked against this set, so it is small.
type Served [slot.Count / 64]uint64

// Has reports whether a slot is in the set.
func (s *Served) Has(slot int) bool { return s[slot>>6]>>(slot&63)&1 != 0 }

func (s *Served) remove(slot int) { s[slot>>6] &^= 1 << (slot & 63) }

// NewView returns the view of the node with that ID.
func NewView(t *Topology, self string, rules Rules) *View {
	v := &View{Topology: t, Rules: rules, Self: t.Node(self), Census: t.count(self)}
	v.IsDown = v.Self == nil || rules.NeedsAllSlots && v.Census.Served < slot.Count || v.Census.Served == 0 && v.Census.Assigned > 0
	v.withoutLease = &View{Topology: t, Rules: rules, Self: v.Self, IsDown: v.IsDown, Census: v.Census}
	if v.IsDown {
		return v
	}
	number := t.number(self)
	for i := range v.served {
		word := uint64(0)
		for bit, owner := range t.owners[i*64:][:64] {
			if owner == number {
				word |= 1 << bit
			}
		}
		v.served[i] = word
	}
	for i := range t.moves {
		v.served.remove(i)
	}
	for i := range t.jobs {
		for _, slot := range SlotsOf(t.jobs[i].Batch) {
			v.served.remove(slot)
		}
	}
	return v
}

// askingLasts is for how long a node that has given a slot away tells clients to ASK its new owner. That may not have heard yet that it owns
// the slot: then it accepts calls only if they come with ASKING, and would send all others back. If it went on for longer, the new owner could be
// sending the slot on by then and tell clients to ASK a third node, which Predis and ioredis do not follow.
const askingLasts = 250 * time.Millisecond

// A handover is when a node learned that it had given a slot away, and the index of that map.
type handover struct {
	at    time.Duration
	index uint64
}

// Succeed says which view this one replaces, and at what time. If this node gave slots away in between, it returns when another view is due;
// otherwise 0. The first view replaces nil.
func (v *View) Succeed(before *View, now time.Duration) (again time.Duration) {
	if before == nil {
		return 0
	}
	v.handedOver = make(map[int]handover)
	for slot, h := range before.handedOver {
		if now-h.at < askingLasts && v.Owner(slot) != v.Self {
			v.handedOver[slot] = h
		}
	}
	for slot, move := range before.moves {
		if move.Migrating && before.Owner(slot) == before.Self && v.Owner(slot) == v.Node(move.To) {
			v.handedOver[slot] = handover{now, v.Index}
			again = askingLasts
		}
	}
	v.withoutLease.handedOver = v.handedOver
	return again
}

// KeepAsking follows Succeed. It makes ASK last for as long as a slot's new owner lags behind the map
// that gave it the slot, as it does while its disk stalls.
func (v *View) KeepAsking(before *View, lags func(id string, index uint64) bool) {
	for slot, h := range before.handedOver {
		owner := v.Owner(slot)
		if _, kept := v.handedOver[slot]; !kept && owner != nil && owner != v.Self && !owner.Failed && lags(owner.ID, h.index) {
			v.handedOver[slot] = h
		}
	}
}

// TakesIn returns an error unless this node is taking in a batch of a job's slots, which was opened by that entry.
func (v *View) TakesIn(job string, since uint64) error {
	if v.Self == nil || !v.IsOpen(job, since) || v.Job(job).To != v.Self.ID {
		return refusal("These slots are not on their way here any more")
	}
	return nil
}

// Strays returns the slots that a job was moving from or to this node by the view before, and that another one has now: what this one still
// knows of their keys is useless.
func (v *View) Strays(before *View) (slots []int) {
	for i := range before.jobs {
		if job := &before.jobs[i]; v.Self != nil && (job.From == v.Self.ID || job.To == v.Self.ID) {
			slots = append(slots, slices.DeleteFunc(SlotsOf(job.Batch), func(slot int) bool { return !v.HasGone(slot) })...)
		}
	}
	return slots
}

// HasGone reports whether another master has a slot, and this one is not taking it in.
func (v *View) HasGone(slot int) bool {
	owner := v.Owner(slot)
	if owner == nil || v.Self == nil || owner == v.Self || !v.Self.IsMaster() || v.IsImported(slot, v.Self.ID) {
		return false
	}
	job := v.jobOf(slot)
	return job == nil || job.To != v.Self.ID
}

// WithoutLease returns the view of the same node when it must not decide. It still tells clients who does, as far as it knows.
func (v *View) WithoutLease() *View { return v.withoutLease }

// Suspecting returns a view without a lease that shows nodes as silent which the map does not know to have failed.
func (v *View) Suspecting(silent []string) *View {
	suspecting := *v.withoutLease
	suspecting.silent = silent
	return &suspecting
}

// Leaves reports whether keys of a slot may leave this node, and by which move: it is at either end of that.
func (v *View) Leaves(slot int) (move Move, leaves bool) {
	move, isOpen := v.Move(slot)
	return move, isOpen && v.Self != nil && (move.Migrating && v.Owner(slot) == v.Self || move.To == v.Self.ID)
}

// HasLease reports whether the node may decide.
func (v *View) HasLease() bool { return v.withoutLease != nil }

// Served returns the slots that the node decides on without a question.
func (v *View) Served() *Served { return &v.served }
