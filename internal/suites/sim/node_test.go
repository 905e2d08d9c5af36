package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/lifecycle"
	"github.com/cellserver/cellserver/replication"
)

// This file has what packages topology and server do around the rules of package cluster: they ask for leases, grant them, learn maps, and
// have them changed. The names are theirs.

const (
	nodeTimeout = time.Second
	patience    = 10 * time.Second       // topology's, for a change
	yieldTime   = 5 * time.Second        // topology's, for a replica to take over
	askAgain    = 20 * time.Millisecond  // topology's, for a lease
	asksPer     = 5                      // topology's, while a lease lasts
	looksPer    = 50                     // topology's, for silent nodes
	skew        = 10 * time.Millisecond  // by how much the stores' clocks differ
	storeBegins = int64(1_700_000_000e9) // what they show at the beginning
)

// A node is a server of the cluster.
type node struct {
	world  *world
	number int
	id     string

	rate   float64       // of its clock
	ahead  time.Duration // its clock
	store  time.Duration // its store's clock
	boot   int           // how often it has started
	isDown bool
	stands bool // it does not run, and does not know it
	missed []func()

	processes []*process

	raft    raft
	state   *cluster.Topology // after the last entry that it has applied
	known   *cluster.Topology // what it says that it knows
	saved   *cluster.Topology // in its file
	watch   *cluster.Watch    // of the leader of watched
	watched uint64

	lease cluster.Lease
	view  *cluster.View // what its loops go by
	life  lifecycle.State

	data
}

func (n *node) String() string { return string(rune('a' + n.number)) }

func idOf(number int) string { return strings.Repeat(string(rune('a'+number)), 40) }

// node returns the node with an ID.
func (w *world) node(n *cluster.Node) *node {
	if n == nil {
		return nil
	}
	return w.nodes[n.ID[0]-'a']
}

// clock returns the time by which the node measures leases.
func (n *node) clock() time.Duration {
	return n.ahead + time.Duration(float64(n.world.now)*n.rate)
}

// run does something at the node once it runs, unless it has restarted meanwhile.
func (n *node) run(boot int, do func()) {
	switch {
	case n.isDown || n.boot != boot:
	case n.stands:
		n.missed = append(n.missed, do)
	default:
		do()
	}
}

// later does something after a time by the node's clock.
func (n *node) later(delay time.Duration, do func()) {
	boot := n.boot
	n.world.after(time.Duration(float64(delay)/n.rate), func() { n.run(boot, do) })
}

// begin starts the node's program.
func (n *node) begin() {
	n.isDown, n.life = false, lifecycle.State{InCluster: true}
	n.state, n.known = &cluster.Topology{}, n.saved
	n.watch, n.lease, n.view = nil, cluster.NewLease(), nil
	n.raft.leader, n.raft.committed, n.raft.applied = nil, 0, 0
	n.load()
	n.show()
	for _, work := range []func(p *process){n.raft.keepLeader, n.keepLease, n.keepFile, n.keepMoving, n.ping} {
		n.start(work)
	}
}

// crash ends the node's program. What it had in memory is gone.
func (n *node) crash() {
	n.isDown, n.stands, n.missed = true, false, nil
	n.boot++
	for _, p := range n.processes {
		p.stop()
	}
	n.processes = nil
}

// stall has the node stand still.
func (n *node) stall() { n.stands = !n.isDown }

// goOn ends that. Everything that should have happened meanwhile happens now, in any order.
func (n *node) goOn() {
	n.stands = false
	boot := n.boot
	for _, do := range n.missed {
		n.world.after(n.world.between(0, time.Millisecond), func() { n.run(boot, do) })
	}
	n.missed = nil
	n.world.checkDeciders()
}

// apply applies an entry of the log.
func (n *node) apply(index int, e *entry) {
	if e.change == nil {
		n.world.agreed(index, e, n.state, nil)
		return
	}
	next, refused := n.state, cluster.ErrOutdated
	if e.change.HoldsIn(e.term) {
		next, refused = n.state.Apply(e.change, uint64(index))
	}
	n.world.agreed(index, e, next, refused)
	n.state = next
	if refused == nil && next.Index > n.known.Index {
		if me := next.Node(n.id); !me.IsMaster() {
			n.lease.Follow()
		}
		n.known = next
		n.learn()
	}
}

// learn has the loops see another map soon.
func (n *node) learn() {
	delay := n.world.between(0, time.Millisecond)
	if n.world.chance(20) {
		delay = n.world.between(0, nodeTimeout/2) // a script holds the shards
	}
	n.later(delay, func() {
		if n.view.Topology != n.known {
			n.show()
		}
	})
}

// show has the loops go by the latest map.
func (n *node) show() {
	view := cluster.NewView(n.known, n.id, n.world.rules)
	if again := view.Succeed(n.view, n.clock()); again > 0 {
		n.later(again+time.Millisecond, n.show) // a timer never rings early, and rounding must not make it
	}
	if n.view != nil {
		if strays := view.Strays(n.view); len(strays) > 0 {
			n.later(n.world.between(0, time.Millisecond), func() {
				n.forgetSlots(slices.DeleteFunc(strays, func(slot int) bool { return !n.view.HasGone(slot) }))
			})
		}
	}
	before := cmp.Or(n.view, view)
	n.view = view
	n.takeRoleFromMap(before, view)
	n.world.checkDeciders()
}

func (n *node) keepFile(p *process) {
	for ; ; p.sleep(time.Second) {
		n.saved = n.known
	}
}

func (n *node) isPaused() bool { return n.life.Role.Pause() == lifecycle.PauseAll }

// decides reports whether the node answers for its slots.
func (n *node) decides() bool {
	return !n.isDown && !n.stands && !n.isPaused() && n.lease.Until() > n.clock()
}

// keepLease asks for leases.
func (n *node) keepLease(p *process) {
	for {
		asked, wait := n.clock(), askAgain
		switch step, number := n.lease.Next(asked); {
		case step == cluster.GoOn && n.agree(p, nodeTimeout, &cluster.Change{Action: cluster.Resume, By: n.id}).isMade:
			n.lease.Resume(number)
		case step == cluster.Renew && n.askLease(p, asked):
			if n.lease.Until() <= n.clock() {
				n.learn()
			}
			if n.lease.IsNew() {
				n.begins()
			}
			n.lease.Extend(number, asked+nodeTimeout)
			n.world.checkDeciders()
			wait = nodeTimeout / asksPer
		}
		p.sleep(wait)
	}
}

func (n *node) askLease(p *process, asked time.Duration) bool {
	if n.raft.leader == nil {
		return false
	}
	r := n.report()
	granted, _ := ask(p, n.raft.leader, nodeTimeout/asksPer*2, func(q *process) bool { return q.hear(q, &r) })
	return granted
}

func (n *node) report() cluster.Report {
	r := cluster.Report{Node: n.id, Boot: fmt.Sprint(n.boot), IsNew: n.lease.IsNew(), Lease: nodeTimeout, Index: n.view.Index, Offset: n.stream.Offset(), Priority: 100, Forgets: !n.keeps}
	r.IsCopy = n.life.IsCopy(n.clock(), n.link.condition(), 10*nodeTimeout)
	return r
}

// hear answers a node that asks for a lease.
func (n *node) hear(p *process, r *cluster.Report) bool {
	received, term := n.clock(), n.watched
	return n.raft.leads() && n.watch != nil && n.watch.Hear(n.state, r, received, nodeTimeout) && n.raft.verify(p) && n.raft.term == term
}

// lead is what a leader does, until another one is elected.
func (n *node) lead(p *process) {
	term, length := n.raft.term, len(n.raft.log)
	leads := func() bool { return n.raft.leads() && n.raft.term == term }
	for leads() && !p.until(time.Second, func() bool { return n.raft.applied >= length }) {
	}
	if !leads() {
		return
	}
	n.watch, n.watched = cluster.NewWatch(n.clock()), term
	for ; leads(); p.sleep(nodeTimeout / looksPer) {
		if next := n.watch.Next(n.state, n.clock(), nodeTimeout); next != nil {
			next.Term = term
			n.raft.propose(p, next)
		}
	}
}

// change has the map changed, and returns when this node knows the new one.
func (n *node) change(p *process, c *cluster.Change) error { return n.changeWithin(p, patience, c) }

func (n *node) changeWithin(p *process, patience time.Duration, c *cluster.Change) error {
	o := n.agree(p, patience, c)
	if !o.isMade || !p.until(patience, func() bool { return n.raft.applied >= o.index }) {
		return errUnknown
	}
	n.show()
	return o.refused
}

// agree has the log agree on a change, and asks again if that does no harm.
func (n *node) agree(p *process, patience time.Duration, c *cluster.Change) (o outcome) {
	p.until(patience, func() bool {
		o = n.propose(p, patience, c)
		return o.isMade && o.refused != cluster.ErrOutdated || o.unknown && !c.IsRepeatable()
	})
	return o
}

func (n *node) propose(p *process, patience time.Duration, c *cluster.Change) outcome {
	if n.raft.leader == nil {
		return outcome{}
	}
	o, answered := ask(p, n.raft.leader, patience, func(q *process) outcome {
		if c.Action == cluster.Promote && !c.Yielded {
			return q.depose(q, c.By)
		}
		return q.raft.propose(q, c)
	})
	if !answered {
		o.unknown = true
	}
	return o
}

// depose has a replica take over once its master has no lease any more.
func (n *node) depose(p *process, replica string) (o outcome) {
	watch, term, me := n.watch, n.watched, n.state.Node(replica)
	if watch == nil || !n.raft.leads() {
		return outcome{}
	}
	if me.IsMaster() {
		return outcome{index: int(n.state.Index), isMade: true}
	}
	state := n.state
	watch.Bar(me.Master)
	var next *cluster.Change
	if p.until(patience, func() bool {
		next = watch.Depose(state, me.Master, replica, n.clock(), nodeTimeout)
		return next != nil
	}) {
		next.Term = term
		o = n.raft.propose(p, next)
	}
	watch.Admit(me.Master)
	return o
}

// takeOver makes this replica the master instead of its own, as CLUSTER FAILOVER does.
func (n *node) takeOver(p *process, force bool) error {
	if !p.until(patience, n.decides) || n.known.Node(n.id).IsMaster() {
		return errUnknown
	}
	known := n.known
	master, promote := n.world.node(known.Node(known.Node(n.id).Master)), &cluster.Change{Action: cluster.Promote, By: n.id}
	if !force {
		end, answered := ask(p, master, patience, func(q *process) *ending { return q.yield() })
		if !answered || end == nil || !p.until(yieldTime/2, func() bool { return n.stream.Has(end.ID, end.Offset) }) {
			return errUnknown
		}
		promote.Yielded, promote.AsOf = true, min(end.index, known.Index)
	}
	if err := n.change(p, promote); err != nil {
		return err
	}
	index := n.known.Index
	p.until(patience, n.decides)
	ask(p, master, patience, func(q *process) bool {
		q.until(patience, func() bool { return q.known.Index >= index })
		q.resume()
		return true
	})
	return nil
}

// An ending is what a master says that has stopped.
type ending struct {
	replication.History        // all that its replica has to have
	index               uint64 // of the map that it knows
}

// yield stops this master for its replica. It returns nil if it is no master.
func (n *node) yield() *ending {
	if !n.known.Node(n.id).IsMaster() || n.send(lifecycle.PauseClients{}) != nil {
		return nil
	}
	_ = n.send(lifecycle.ClientsPaused{})
	n.set.HandOver(n.storeClock())
	n.pump()
	n.lease.Yield(n.clock(), yieldTime)
	n.later(yieldTime, n.resume)
	return &ending{n.stream.History(), n.known.Index}
}

func (n *node) resume() {
	if n.isPaused() {
		n.show()
		_ = n.send(lifecycle.ResumeClients{})
		n.world.checkDeciders()
	}
}

// checkDeciders fails if two nodes decide on the same slot, whatever keys they have.
func (w *world) checkDeciders() {
	deciders := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.view == nil || !n.decides() })
	var taken cluster.Served
	for i, n := range deciders {
		for word, slots := range n.serves() {
			if both := slots & taken[word]; both != 0 {
				w.fail("%s and one of %v decide on the slots %#x from %d on", n, deciders[:i], both, word*64)
				return
			}
			taken[word] |= slots
		}
	}
}
