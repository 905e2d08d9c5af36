package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has the jobs that move ranges of slots: what operators do with them, and what packages topology and server do for them. The names
// are theirs.

const (
	jobAgain      = nodeTimeout / 5
	cargoPatience = time.Second
	handPatience  = time.Second
	copyPatience  = 300 * time.Millisecond
)

var errTarget = errors.New("the target does not take in keys")

// employ has somebody begin a job or cancel all, and then again.
func (w *world) employ() {
	if w.now > troubles {
		return
	}
	at, to, k := w.any(), w.any(), w.keys[w.random.IntN(len(w.keys))]
	at.run(at.boot, func() {
		at.start(func(p *process) {
			if w.chance(8) {
				at.cancelJobs(p)
			} else {
				w.tell("a job is to move slot %d to %s: %v", k.slot, to, at.beginJob(p, k.slot, to))
			}
		})
	})
	w.after(w.between(0, nodeTimeout), w.employ)
}

// beginJob has a slot move to another node, or the master of that, with some of its neighbours.
func (n *node) beginJob(p *process, number int, to *node) error {
	w, from := n.world, n.known.Owner(number)
	if master := w.node(n.known.Node(n.known.Node(to.id).Master)); master != nil {
		to = master
	}
	slots := cluster.SlotsOf([]cluster.Range{{First: number - w.random.IntN(12), Last: number + w.random.IntN(12)}})
	slots = slices.DeleteFunc(slots, func(slot int) bool { return n.known.Owner(slot) != from })
	w.count++
	job := cluster.Job{ID: fmt.Sprint(w.count), From: from.ID, To: to.id, Slots: cluster.RangesOf(slots)}
	return n.change(p, &cluster.Change{Action: cluster.Begin, Jobs: []cluster.Job{job}})
}

// cancelJobs cancels all jobs that the node knows.
func (n *node) cancelJobs(p *process) {
	for _, job := range n.known.Jobs() {
		if job.State == cluster.Running {
			n.world.tell("job %s is to be cancelled: %v", job.ID, n.change(p, &cluster.Change{Action: cluster.End, Job: job.ID}))
		}
	}
}

// meddle may have something happen to one of the nodes between which a batch is on its way.
func (w *world) meddle(ends ...*node) {
	n := ends[w.random.IntN(len(ends))]
	if w.now > troubles || !w.chance(4) {
		return
	}
	w.after(w.between(0, 10*time.Millisecond), func() {
		replicas := n.known.Replicas(n.id)
		if len(replicas) == 0 || w.chance(2) {
			w.strike(n)
			return
		}
		heir := w.node(replicas[0])
		heir.run(heir.boot, func() {
			heir.start(func(p *process) { w.tell("%s is to take over meanwhile: %v", heir, heir.takeOver(p, w.chance(4))) })
		})
	})
}

// isAtWork says who has not finished its jobs, if anybody.
func (w *world) isAtWork() string {
	for _, job := range w.latest().Jobs() {
		if job.State == cluster.Running {
			return fmt.Sprintf("%.1s does not finish job %s", job.From, job.ID)
		}
	}
	return ""
}

// handed notes that a job has given slots to its target, which has had their keys since it took them in.
func (w *world) handed(before, after *cluster.Topology, batch []cluster.Range) {
	for _, slot := range cluster.SlotsOf(batch) {
		if after.Owner(slot).ID == before.Owner(slot).ID {
			continue
		}
		w.counts["slots moved by jobs"]++
		for _, k := range w.keys {
			if k.slot == slot {
				k.moved = k.taken
			}
		}
	}
}

// keepMoving works on this node's jobs.
func (n *node) keepMoving(p *process) {
	var failure error
	for {
		job := n.known.NextJob(n.id)
		if job != nil && n.decides() {
			failure = n.moveBatch(p, job, failure)
		}
		if job == nil || failure != nil || !n.decides() {
			p.sleep(jobAgain)
		}
	}
}

// moveBatch moves a batch of slots to a job's target.
func (n *node) moveBatch(p *process, job *cluster.Job, before error) error {
	open := &cluster.Change{Action: cluster.Open, By: n.id, Job: job.ID, Slots: n.known.NextBatch(job, 1+n.world.random.IntN(8))}
	if before != nil {
		open.Why = before.Error()
	}
	if err := n.change(p, open); err != nil {
		return err
	}
	if job = n.known.Job(job.ID); job == nil || job.From != n.id || len(job.Batch) == 0 {
		return nil
	}
	n.world.meddle(n, n.world.node(n.known.Node(job.To)))
	n.held = cluster.SlotsOf(job.Batch)
	n.world.tell("%s carries %v to %.1s since %d", n, job.Batch, job.To, job.Since)
	err := n.carry(p, job)
	hand := &cluster.Change{Action: cluster.Hand, By: n.id, Node: job.To, Job: job.ID, Since: job.Since}
	for err == nil && n.changeWithin(p, handPatience, hand) != nil && n.known.IsOpen(job.ID, job.Since) {
		p.sleep(jobAgain)
	}
	n.show()
	n.held = nil
	n.world.tell("%s goes on: %v", n, err)
	n.world.checkDeciders()
	return err
}

// A cargo is a key for the target of a job. The first has none.
type cargo struct {
	job   string
	since uint64
	name  string
	tat   int64
}

// carry sends the target the keys of a batch.
func (n *node) carry(p *process, job *cluster.Job) error {
	cargoes := []cargo{{job: job.ID, since: job.Since}}
	n.engine()
	for _, slot := range n.held {
		n.set.EachInSlot(slot, func(name []byte, tat int64) bool {
			cargoes = append(cargoes, cargo{job.ID, job.Since, string(name), tat})
			return true
		})
	}
	slices.SortFunc(cargoes, func(a, b cargo) int { return strings.Compare(a.name, b.name) })
	to := n.world.node(n.known.Node(job.To))
	for _, c := range cargoes {
		if taken, _ := ask(p, to, cargoPatience, func(q *process) bool { return q.takeIn(q, &c) }); !taken {
			return errTarget
		}
	}
	return nil
}

// takeIn stores a key of a slot that this node is to own, and waits until a replica has it.
func (n *node) takeIn(p *process, c *cargo) bool {
	if !p.until(patience, func() bool { return n.known.Index >= c.since }) {
		return false
	}
	if n.view.Index < c.since {
		n.show()
	}
	if n.isPaused() || n.view.TakesIn(c.job, c.since) != nil {
		return false
	}
	if c.name == "" {
		n.forgetSlots(cluster.SlotsOf(n.view.Job(c.job).Batch))
		return true
	}
	if e := n.engine(); c.tat > e.Now() {
		e.Store(n.set.Key(0, []byte(c.name)), c.tat)
		n.world.key(c.name).taken = n.world.now
		n.world.tell("%s takes in %s, which owes %v", n, c.name, time.Duration(c.tat-storeBegins))
		n.changed()
	}
	end := n.stream.History()
	p.until(copyPatience, func() bool {
		follows := func(f *feed) bool { return f.streams && !f.isLost }
		return !slices.ContainsFunc(n.feeds, follows) ||
			slices.ContainsFunc(n.feeds, func(f *feed) bool { return follows(f) && f.replica.stream.Has(end.ID, end.Offset) })
	})
	return true
}

// forgetSlots deletes the keys of slots.
func (n *node) forgetSlots(slots []int) {
	var names []string
	e := n.engine()
	for _, slot := range slots {
		n.set.EachInSlot(slot, func(name []byte, _ int64) bool {
			names = append(names, string(name))
			return true
		})
	}
	for _, name := range names {
		e.Delete(n.set.Key(0, []byte(name)))
	}
	n.changed()
}

// serves returns the slots that a node decides on, whatever keys it has. Those of a batch are not in its view's set, and wait only while they are
// being carried.
func (n *node) serves() cluster.Served {
	served := *n.view.Served()
	for _, job := range n.view.Jobs() {
		for _, slot := range cluster.SlotsOf(job.Batch) {
			if !n.view.IsDown && n.view.Owner(slot) == n.view.Self && !slices.Contains(n.held, slot) {
				served[slot>>6] |= 1 << (slot & 63)
			}
		}
	}
	return served
}
