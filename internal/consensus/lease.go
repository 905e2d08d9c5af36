package consensus

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file asks the leader for leases, without which a node of a group must not decide. Package cluster has the rules.

const (
	// asksPerLease is how often a node asks while a lease lasts, so that some requests may be lost.
	asksPerLease = 5
	// askAgain is how soon a node asks again that got no answer.
	askAgain = 20 * time.Millisecond
	// A replica reports every quickReport, for quickReportsLast, when its master has restarted: the
	// leader waits for a report that is later than the master's first.
	quickReport      = 50 * time.Millisecond
	quickReportsLast = time.Second
	// yieldTime is how long a master waits for its replica to take over, as in Redis.
	yieldTime = 5 * time.Second
)

// MayDecide reports whether this node may decide on the keys that the map gives it.
func (m *Member) MayDecide() bool { return m.LeaseLeft() > 0 }

// LeaseLeft returns for how long that is so, if no further lease comes.
func (m *Member) LeaseLeft() time.Duration {
	if m.group.Load() == nil {
		return math.MaxInt64
	}
	return time.Duration(m.lease.until.Load()) - bootTime()
}

// HasHadLease reports whether a leader has granted this process a lease.
func (m *Member) HasHadLease() (had bool) {
	m.lease.use(func(rules *cluster.Lease) { had = !rules.IsNew() })
	return had
}

// KnowsLeader reports whether there is somebody to have the map changed, and to get leases from: the leader, or this node if it is alone.
func (m *Member) KnowsLeader() bool {
	g := m.group.Load()
	return g == nil || g.leader() != ""
}

// Leader returns the node that leads the cluster, or nil if this node is alone or knows of none.
func (m *Member) Leader() *cluster.Node {
	g := m.group.Load()
	if g == nil {
		return nil
	}
	current, _ := m.Map()
	return current.Node(g.leader())
}

// IsCatchingUp reports whether this node has restarted and is getting the Raft log from a leader.
// Meanwhile Map passes through past states. Options.Learn is called when it has caught up.
func (m *Member) IsCatchingUp() (behind bool) {
	g, r := m.group.Load(), m.current.Load()
	if g == nil || g.leader() == "" || r.Map.Node(r.ID) == nil {
		return false
	}
	m.lease.use(func(rules *cluster.Lease) {
		step, _ := rules.Next(bootTime())
		behind = rules.IsNew() && step == cluster.GoOn
	})
	_, trusted := g.machine.latest()
	return behind && trusted
}

// What the log says of leases. With cluster-lease loose the node goes on without.
const (
	lostLease  = "no leader confirms any more that this node may decide"
	backLease  = "a leader confirms again that this node may decide"
	noMajority = "this node reaches no majority of the voters. If no node does, no slot has a master. Start or reconnect the " +
		"other nodes. If they are lost for good, make sure that they are stopped. "
)

// keepLease asks for leases until the group ends.
func (m *Member) keepLease(g *group) {
	confirmed, isTold := bootTime(), false
	var explained time.Duration                // what confirmed was when noMajority was last logged
	inTouch := confirmed                       // when the node last knew a leader, or was too stalled to know
	quickUntil := confirmed + quickReportsLast // the master may be starting too
	for looked := confirmed; g.ctx.Err() == nil; {
		length, asked, wait := m.options.NodeTimeout(), bootTime(), askAgain
		if g.leader() != "" || g.stalled.Load() || asked-looked > 2*length { // or the process was frozen
			inTouch = asked
		}
		looked = asked
		if m.renewLease(g, length, asked) {
			wait = length / asksPerLease
			if asked < quickUntil {
				wait = min(wait, quickReport)
			}
			if confirmed = asked; isTold {
				isTold = false
				m.options.Log(backLease)
			}
		} else if !isTold && asked-confirmed > length {
			isTold = true
			m.options.Log(lostLease)
		} else if explained != confirmed && asked-inTouch > length+2*slowestElection && g.leader() == "" {
			explained = confirmed
			g.duties.Go(func() { m.logNoMajority(g.ctx) })
		}
		select {
		case <-time.After(wait):
		case <-m.masterResumed:
			quickUntil = bootTime() + quickReportsLast
		case <-g.ctx.Done():
		}
	}
}

// renewLease does what is next for this node's lease, and reports whether it has a new one.
func (m *Member) renewLease(g *group, length, now time.Duration) (renewed bool) {
	if _, trusted := g.machine.latest(); !trusted {
		return false // this program does not understand the map
	}
	if g.stalled.Load() {
		return false
	}
	var step cluster.Step
	var number int
	m.lease.use(func(rules *cluster.Lease) { step, number = rules.Next(now) })
	switch step {
	case cluster.GoOn:
		ctx, cancel := context.WithTimeout(g.ctx, length)
		defer cancel()
		_, self := m.Map()
		index, err := m.propose(ctx, &cluster.Change{Action: cluster.Resume, By: self}, false)
		if err == nil && g.machine.reach(ctx, index) == nil { // so a node that may decide has caught up
			m.lease.use(func(rules *cluster.Lease) { rules.Resume(number) })
			m.options.Learn()
		}
	case cluster.Renew:
		if renewed = m.askLease(g, length, now); renewed {
			wasDown := !m.MayDecide()
			m.lease.use(func(rules *cluster.Lease) {
				rules.Extend(number, now+length)
				m.lease.length = length
			})
			if wasDown {
				m.options.Learn()
			}
		}
	}
	return renewed
}

// askLease asks the leader once.
func (m *Member) askLease(g *group, length, now time.Duration) (granted bool) {
	leader := g.leader()
	if leader == g.self {
		a := g.hear(m.report(length), now)
		m.takeBriefing(a, now)
		return a.Granted
	}
	to := m.find(leader)
	if to == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(g.ctx, length/asksPerLease*2)
	defer cancel()
	a, err := m.ask(ctx, to, &request{Report: m.report(length)})
	if err != nil {
		return false
	}
	m.takeBriefing(a, now)
	// A node that has been out of touch catches up before it counts as ready again.
	return a.Granted && (m.MayDecide() || g.machine.reach(ctx, a.Index) == nil)
}

func (m *Member) report(lease time.Duration) *cluster.Report {
	r := m.options.Report()
	current, self := m.Map()
	r.Node, r.SavedRevision = self, m.current.Load().Saved
	if me := current.Node(self); me != nil && !me.IsMaster() {
		r.DoubtsMaster = m.briefings.doubts(current.Node(me.Master))
		m.notePromotion(&r)
	}
	m.lease.use(func(rules *cluster.Lease) { r.IsNew, r.Lease = rules.IsNew(), max(lease, m.lease.length) })
	return &r
}

// yield stops this master for its replica, which takes over then. If it does not, the master goes on after a while.
func (m *Member) yield(ctx context.Context) *answer {
	current, self := m.Map() // the server may not go by it yet
	if me := current.Node(self); me == nil || !me.IsMaster() {
		return answerOf(0, errors.New("ERR This node is no master"))
	}
	m.pauses.Add(1) // the timeout of an earlier pause must not end this one
	defer m.resumeLater()
	end, err := m.options.Yield(ctx)
	if err != nil {
		return answerOf(0, err)
	}
	m.lease.use(func(rules *cluster.Lease) { rules.Yield(bootTime(), yieldTime) })
	return &answer{End: end, Index: current.Index}
}

// resumeLater lets the clients go on after yieldTime, unless another pause has begun by then.
func (m *Member) resumeLater() {
	number := m.pauses.Add(1)
	time.AfterFunc(yieldTime, func() {
		if m.pauses.Load() == number {
			m.options.Resume()
		}
	})
}

// awaitLease returns when this node may decide.
func (m *Member) awaitLease(ctx context.Context) error {
	for !m.MayDecide() {
		select {
		case <-time.After(askAgain / 4):
		case <-ctx.Done():
			return errNoLeader
		}
	}
	return nil
}

// TakeOver makes this replica the master instead of its own. Unless forced, it asks that to stop first, and calls catchUp to get all its
// changes. When it decides, it calls ready; only then does the old master let its clients go on, which it sends here.
func (m *Member) TakeOver(force bool, catchUp func(ctx context.Context, end Ending) error, ready func()) error {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	if err := m.awaitLease(ctx); err != nil {
		return err
	}
	current, self := m.Map()
	me := current.Node(self)
	if me == nil || me.IsMaster() {
		return errors.New("ERR You should send CLUSTER FAILOVER to a replica")
	}
	promote := &cluster.Change{Action: cluster.Promote, By: self}
	if force {
		if err := m.checkForced(ctx, "FORCE"); err != nil {
			return err
		}
		m.forced.Add(1)
		defer m.forced.Add(-1)
	} else {
		if m.options.Report().Refuses {
			return errWouldRefuse
		}
		a, err := m.ask(ctx, current.Node(me.Master), &request{Yield: true, Index: current.Index})
		if err != nil {
			return errors.New("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE")
		}
		if err := a.err(); err != nil {
			return err
		}
		late, cancel := context.WithTimeout(ctx, yieldTime/2)
		defer cancel()
		if err := catchUp(late, a.End); err != nil {
			return err
		}
		promote.Yielded, promote.AsOf = true, min(a.Index, current.Index)
		// The master may have gone on just before it was asked, by an entry that this node lacked.
		if g := m.group.Load(); g != nil && g.machine.reach(late, a.Index) == nil {
			if now := m.find(self); now != nil && now.Master == me.Master && now.Since == me.Since {
				promote.AsOf = a.Index
			}
		}
	}
	if err := m.Change(promote); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(m.ctx, patience) // a forced change may have taken longer
	defer cancel()
	if err := m.awaitLease(ctx); err != nil {
		return err
	}
	ready()
	if !force {
		latest, _ := m.Map()
		_, _ = m.ask(ctx, current.Node(me.Master), &request{Resume: latest.Index}) // or else they wait a little longer
	}
	return nil
}
