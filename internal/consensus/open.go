package consensus

import (
	"context"
	"crypto/rand"

	"github.com/cellserver/cellserver/cluster"
)

// Open continues as the member that the file says, or begins as the only node of a new cluster.
func Open(o Options) (*Member, error) {
	if o.Writing == nil {
		o.Writing = func() func() { return func() {} }
	}
	m := &Member{options: o, turn: make(chan struct{}, 1), messages: make(chan *Message, maxUnsentMessages)}
	m.addressChanged, m.masterResumed = make(chan struct{}, 1), make(chan struct{}, 1)
	m.process, m.book.nodes = rand.Text(), make(map[string][]cluster.Node)
	m.releases.refused = make(map[string]OldNode)
	m.ctx, m.end = context.WithCancel(context.Background())
	known, err := load(o.Disk, o.Path)
	if err != nil {
		return nil, err
	}
	if known == nil {
		return m, m.begin(o.NewID())
	}
	m.current.Store(known)
	if !known.Joined {
		return m, m.Change(m.addresses())
	}
	m.lease.rules = cluster.NewLease()
	m.turn <- struct{}{} // the first handshake may tell of a recovery before the group has fully started
	defer m.ends()
	if err := m.resumeGroup(); err != nil {
		return nil, err
	}
	return m, nil
}

// folder returns the Raft directory.
func (m *Member) folder() string { return m.options.Path + ".raft" }

// openGroup opens the member's part in the log that a record describes.
func (m *Member) openGroup(r *record) (*group, error) {
	plan := &groupPlan{
		ctx: m.ctx, self: r.ID, folder: m.folder(), generation: r.generation(), applied: r.Map.Index,
		lease: m.options.NodeTimeout, election: electionAfter(m.options.NodeTimeout()),
		learn: m.follow, dial: m.dialRaft, log: m.options.Log, writing: m.options.Writing,
	}
	if r.Founds {
		plan.founds = r.Map
	}
	return openGroup(plan)
}

// resumeGroup takes up the member's part in the group that its file names.
func (m *Member) resumeGroup() error {
	if known := m.current.Load(); known.ResetsLog {
		if err := m.resetLog(*known); err != nil {
			return err
		}
	}
	known := m.current.Load()
	g, err := m.openGroup(known)
	if err != nil {
		return err
	}
	// The file may be a second behind the log, which raft applies only once a majority is in touch.
	logged, _ := g.replayLog(known.Map)
	m.book.add(logged.Nodes())
	m.lease.use(func(rules *cluster.Lease) { rules.Yield(bootTime(), 0) })
	m.start(g)
	signal(m.addressChanged)
	return nil
}

// start makes a group the member's, and starts the work that goes with it.
func (m *Member) start(g *group) {
	m.group.Store(g)
	greeting, greeted := context.WithTimeout(g.ctx, electionAfter(m.options.NodeTimeout()))
	g.duties.Go(func() { m.keepLooking(g, greeted) })
	g.duties.Go(func() {
		// Old nodes that return together must hear of a recovery before they grant each other leases.
		<-greeting.Done()
		if g.stream.suspended.Load() {
			m.rejoinWithoutLog(g)
		}
		m.keepLease(g)
	})
	g.duties.Go(func() { m.keepAddress(g) })
	g.duties.Go(func() { m.keepFile(g) })
	g.duties.Go(func() { m.spread(g) })
	g.duties.Go(func() { m.keepMoving(g) })
}

// Close ends the member's work. Whoever waits for a change gets an error.
func (m *Member) Close() error {
	defer m.conns.end()
	m.end()
	m.links.close()
	ctx, cancel := context.WithTimeout(context.Background(), closePatience)
	defer cancel()
	if m.begins(ctx) == nil { // so that no group is being opened
		defer m.ends()
	}
	if g := m.group.Load(); g != nil {
		return g.close()
	}
	return nil
}

// addresses is the change that tells others where this server is.
func (m *Member) addresses() *cluster.Change {
	return &cluster.Change{Action: cluster.Address, Joins: m.self(m.current.Load().ID)}
}
