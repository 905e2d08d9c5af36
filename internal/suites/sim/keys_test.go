package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file has the clients' calls, the keys that move, and what must hold for every decision.

// limit allows 5 tokens at once and then 1 a second.
var limit = gcra.Limit{MaxBurst: 4, Count: 1, Period: 1}

// A key is what its clients know of it.
type key struct {
	name     string
	slot     int
	past     []decision
	owes     int64 // the least TAT that whoever decides next must know
	moved    time.Duration
	taken    time.Duration // when a job's target took it in
	admitted int
	forgiven int // how often a decider knew less than the one before
}

// A decision is a call that was admitted.
type decision struct {
	at  time.Duration
	tat int64
}

func newKey(name string) *key { return &key{name: name, slot: slot.Of([]byte(name))} }

// call has a client call a node, and follow where that sends it.
func (w *world) call(k *key, at *node, asking bool, hops int) {
	w.after(w.latency(), func() {
		at.run(at.boot, func() {
			refusal := at.throttle(k, asking)
			if hops > 0 && (strings.HasPrefix(refusal, "MOVED") || strings.HasPrefix(refusal, "ASK")) {
				w.call(k, w.nodes[refusal[len(refusal)-1]-'0'], refusal[0] == 'A', hops-1)
			}
		})
	})
}

// judge returns why the node does not decide on a key, if so.
func (n *node) judge(k *key, asking bool) (refusal string) {
	view := n.view
	if !n.decides() {
		view = view.WithoutLease()
	}
	r := cluster.Request{Slot: k.slot, Writes: true, Asking: asking}
	verdict := view.Judge(&r)
	if verdict.Looks {
		missing := 0
		if !n.engine().Live(n.set.Key(0, []byte(k.name))) {
			missing = 1
		}
		if verdict.Refusal = view.Missing(&r, missing, 1); n.transit[k.name] {
			verdict.Refusal = cluster.ErrTryAgain
		}
	}
	return verdict.Refusal
}

// throttle answers CL.THROTTLE.
func (n *node) throttle(k *key, asking bool) (refusal string) {
	if n.isPaused() || slices.Contains(n.held, k.slot) {
		return "the client waits"
	}
	if refusal = n.judge(k, asking); refusal != "" {
		return refusal
	}
	e, name := n.engine(), n.set.Key(0, []byte(k.name))
	found, _ := e.Get(name)
	n.world.knows(n, k, found)
	var d gcra.Decision
	if err := e.Throttle(&name, &limit, 1, &d); err != nil {
		n.world.fail("%v", err)
	}
	if !d.Limited {
		k.admitted++
		n.world.counts["calls admitted"]++
		k.owes = d.TAT
		n.world.tell("%s admits a call of %s, which owes %v", n, k.name, time.Duration(d.TAT-storeBegins))
		k.past = slices.DeleteFunc(k.past, func(old decision) bool { return old.tat > found }) // they are forgotten
		k.past = append(k.past, decision{n.world.now, d.TAT})
		n.changed()
	}
	return ""
}

// knows fails if whoever decides on a key has forgotten calls that it must know. A key that has expired by another node's clock may be gone.
func (w *world) knows(n *node, k *key, found int64) {
	if k.owes > found && k.owes > n.storeClock()+int64(skew) {
		w.fail("%s decides on %s and has forgotten %v of its debt", n, k.name, time.Duration(k.owes-max(found, n.storeClock())))
	}
	if last := len(k.past) - 1; last >= 0 && k.past[last].tat > max(found, n.storeClock()) {
		k.forgiven++
	}
}

// forgive says that whoever decides on a key next may know no more than what was decided until then.
func (k *key) forgive(until time.Duration) {
	known := int64(0)
	for _, d := range k.past {
		if d.at <= until && k.moved <= until {
			known = d.tat
		}
	}
	k.owes = min(k.owes, known)
}

// begins notes that a node has its first lease. If it is a master that has lost its keys, nobody knows them any more.
func (n *node) begins() {
	if n.keeps || !n.view.Self.IsMaster() {
		return
	}
	for _, k := range n.world.keys {
		if n.has(n.known, k) {
			n.world.forget(k.slot)
		}
	}
}

// forget says that nobody knows the keys of a slot any more.
func (w *world) forget(number int) {
	for _, k := range w.keys {
		if k.slot == number && len(k.past) > 0 {
			k.owes, k.past = 0, nil
			k.forgiven++
		}
	}
}

// has reports whether a node may have a key as a master.
func (n *node) has(t *cluster.Topology, k *key) bool {
	owner := t.Owner(k.slot)
	return owner != nil && owner.ID == n.id || t.IsImported(k.slot, n.id)
}

// forgets says that whoever has the keys of a node from now on knows only what was decided until then.
func (n *node) forgets(t *cluster.Topology, until time.Duration) {
	for _, k := range n.world.keys {
		if n.has(t, k) {
			k.forgive(until)
		}
	}
}

// migrate sends the keys of a slot to another node, and returns false if some may have stayed.
func (n *node) migrate(p *process, number int, to *node) bool {
	type moving struct {
		name    string
		tat     int64
		arrived bool
	}
	before, leaves := n.view.Leaves(number)
	if !leaves {
		return false
	}
	var keys []*moving
	n.engine()
	left := false
	n.set.EachInSlot(number, func(name []byte, tat int64) bool {
		if n.transit[string(name)] {
			left = true
			return true
		}
		keys = append(keys, &moving{name: string(name), tat: tat})
		n.transit[string(name)] = true
		return true
	})
	slices.SortFunc(keys, func(a, b *moving) int { return strings.Compare(a.name, b.name) })
	for _, each := range keys {
		each.arrived, _ = ask(p, to, nodeTimeout, func(q *process) bool { return q.restore(each.name, each.tat) })
		left = left || !each.arrived
	}
	after, leaves := n.view.Leaves(number)
	for _, each := range keys {
		key := n.set.Key(0, []byte(each.name))
		tat, live := n.engine().Get(key)
		hasChanged := live && tat != each.tat
		if left = left || hasChanged; each.arrived && leaves && after == before && !hasChanged {
			n.engine().Delete(key)
			k := n.world.key(each.name)
			if k.moved = n.world.now; !to.has(n.world.latest(), k) {
				k.forgive(-1) // a replica has taken over there, which may lack the key, and this node has not heard
			}
			n.world.counts["keys moved"]++
			n.world.tell("%s has sent %s to %s", n, each.name, to)
		}
		delete(n.transit, each.name)
	}
	n.changed()
	return !left
}

func (w *world) key(name string) *key {
	return w.keys[slices.IndexFunc(w.keys, func(k *key) bool { return k.name == name })]
}

// restore answers RESTORE-ASKING.
func (n *node) restore(name string, tat int64) bool {
	if n.isPaused() || n.judge(n.world.key(name), true) != "" {
		return false
	}
	key := n.set.Key(0, []byte(name))
	before, _ := n.engine().Get(key)
	n.engine().Store(key, max(tat, before))
	n.changed()
	return true
}

// vacates reports whether a node has no keys of a slot any more.
func (n *node) vacates(number int) bool {
	n.show()
	n.engine()
	empty := n.decides()
	n.set.EachInSlot(number, func([]byte, int64) bool {
		empty = false
		return false
	})
	return empty
}

// give makes a node the owner of a slot, as CLUSTER SETSLOT NODE does.
func (n *node) give(p *process, number int, to string) error {
	if n.raft.leader == nil {
		return errUnknown
	}
	index, answered := ask(p, n.raft.leader, patience, func(q *process) uint64 { return q.known.Index })
	if !answered || !p.until(patience, func() bool { return n.known.Index >= index }) {
		return errUnknown
	}
	slots := []cluster.Range{{First: number, Last: number}}
	owner, next := n.known.Owner(number), n.known.Node(to)
	move, isOpen := n.known.Move(number)
	asOf := n.known.Index
	if owner.Failed {
		return n.change(p, &cluster.Change{Action: cluster.Give, Node: to, Slots: slots})
	}
	if owner != next && next.IsMaster() {
		if !isOpen || !move.Migrating || move.To != to {
			if err := n.change(p, &cluster.Change{Action: cluster.Migrate, By: owner.ID, Node: to, Slots: slots}); err != nil {
				return err
			}
		}
		index := n.known.Index
		empty, _ := ask(p, n.world.node(owner), patience, func(q *process) bool {
			return q.until(patience, func() bool { return q.known.Index >= index }) && q.vacates(number)
		})
		if !empty {
			return errUnknown
		}
	}
	return n.change(p, &cluster.Change{Action: cluster.Give, Node: to, Slots: slots, Yielded: true, AsOf: asOf})
}

// move moves a slot as redis-cli does. A move that somebody has begun goes on.
func (n *node) move(p *process, number int, to *node) error {
	slots := []cluster.Range{{First: number, Last: number}}
	if move, isOpen := n.known.Move(number); isOpen {
		to = n.world.node(n.known.Node(move.To))
	}
	from := n.world.node(n.known.Owner(number))
	if from == to || !n.known.Node(to.id).IsMaster() {
		return nil
	}
	n.world.tell("slot %d goes from %s to %s", number, from, to)
	if n.known.Owner(number).Failed {
		return n.give(p, number, to.id)
	}
	for _, c := range []*cluster.Change{
		{Action: cluster.Import, By: to.id, Node: from.id, Slots: slots},
		{Action: cluster.Migrate, By: from.id, Node: to.id, Slots: slots},
	} {
		if err := n.change(p, c); err != nil {
			return err
		}
	}
	for range 5 {
		if done, _ := ask(p, from, patience, func(q *process) bool { return q.migrate(q, number, to) }); done {
			return n.give(p, number, to.id)
		}
		p.sleep(nodeTimeout / 10)
	}
	return fmt.Errorf("%s does not get all keys", to)
}
