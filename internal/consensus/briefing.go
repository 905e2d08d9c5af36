package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file keeps what leaders have told this node. A new leader knows none of it, so a replica's report
// has to carry over what matters of its master.

// logOutageAfter keeps the states that pass during a failover, or while a cluster forms, out of the log.
const logOutageAfter = 2 * time.Second

// briefings is what a node has been told.
type briefings struct {
	mu           sync.Mutex
	master       cluster.Briefing // the last that was about a master
	masterUntil  time.Duration    // by bootTime, until when the node's master may have decided
	masterLeased time.Duration    // it has got a lease at that time or later

	outages  []string // only keepLease changes it
	impasses []cluster.Impasse

	// Only keepLease uses these.
	logged       []string
	outagesSince time.Duration
}

// takeBriefing takes the answer to a report, which was sent at asked.
func (m *Member) takeBriefing(a *answer, asked time.Duration) {
	if a.Briefing == nil {
		return
	}
	m.briefings.noteMaster(a.Briefing, asked)
	if a.Briefing.Time != 0 && m.options.HearTime != nil {
		m.options.HearTime(a.Briefing.Time, a.Briefing.Clocks)
	}
	m.logOutages(a.Briefing.Outages, a.Briefing.Impasses)
}

func (b *briefings) noteMaster(told *cluster.Briefing, asked time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if told.Master != "" {
		b.master, b.masterUntil, b.masterLeased = *told, bootTime()-told.MasterIdle, asked-told.MasterLeaseAge
	}
}

func (b *briefings) assumeMasterDecides() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.masterUntil = bootTime()
}

// doubts reports whether a master's files may lack calls that it has answered.
func (b *briefings) doubts(master *cluster.Node) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.master.MasterSaves || b.master.Master != master.ID || b.master.MasterEpoch != master.Epoch
}

// MasterIdleFor returns for how long this replica's master has had no lease, to within a node timeout or
// two. That holds only if Map is the leader's: a leader that grants the master leases either tells this
// node so, or records in the map that it does not hear this node.
func (m *Member) MasterIdleFor() time.Duration {
	m.briefings.mu.Lock()
	defer m.briefings.mu.Unlock()
	return bootTime() - m.briefings.masterUntil
}

// HasRenewedWithin reports whether a leader has told this replica that its master, which has that ID, got
// a lease less than that long ago.
func (m *Member) HasRenewedWithin(id string, span time.Duration) bool {
	b := &m.briefings
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.master.Master == id && b.master.MasterLeaseAge > 0 && bootTime()-b.masterLeased < span
}

// MasterStays reports whether this replica's master answers that it has not been asked to stop.
func (m *Member) MasterStays(ctx context.Context) bool {
	current, self := m.Map()
	me := current.Node(self)
	if me == nil || me.IsMaster() {
		return true
	}
	a, err := m.askHealth(ctx, current.Node(me.Master))
	return err == nil && !a.Health.IsStopping
}

// Outages returns what a leader has last said of slots without a master.
func (m *Member) Outages() (lines []string, impasses []cluster.Impasse) {
	m.briefings.mu.Lock()
	defer m.briefings.mu.Unlock()
	return m.briefings.outages, m.briefings.impasses
}

func (m *Member) logOutages(outages []string, impasses []cluster.Impasse) {
	b := &m.briefings
	if !slices.Equal(outages, b.outages) {
		b.mu.Lock()
		b.outages, b.impasses, b.outagesSince = outages, impasses, bootTime()
		b.mu.Unlock()
	}
	if bootTime()-b.outagesSince < logOutageAfter || slices.Equal(outages, b.logged) {
		return
	}
	for _, line := range outages {
		if !slices.Contains(b.logged, line) {
			m.options.Log(line)
		}
	}
	if len(outages) == 0 {
		m.options.Log("all slots have a master again")
	}
	b.logged = outages
}
