package consensus

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// This file moves a node to a later generation of its cluster's Raft group. Nodes of different
// generations exchange nothing but handshakes, in which the later generation is passed on. That is how
// both the survivors and the old nodes that return learn of a recovery.

// A recovery is the start of a generation. Every node begins its new log with this same snapshot.
type recovery struct {
	// Generation counts the recoveries, followed by tieBreakBits that decide between two
	// that were made on different sides of a partition. A cluster's first generation is 0.
	Generation uint64
	Voters     []string
	Map        *cluster.Topology
}

const (
	// The tie-break is random, but for placeBits with the declaring node's place in the map.
	tieBreakBits = 16
	placeBits    = 6
	// indexBits is the width of the range of log indexes that each generation has. A map of a later
	// generation so counts as the newer one, however far an earlier generation has gone on.
	indexBits = 32
)

// supersede makes this node stop deciding at once and enter r's generation soon, if that is later than
// its own. It does not wait, since its caller may be one that ending the group waits for.
func (m *Member) supersede(r *recovery) {
	g := m.group.Load()
	if g == nil || r.Map == nil || r.Generation <= g.generation {
		return
	}
	// If yet another generation comes meanwhile, the next handshake tells of it again.
	g.superseded.Do(func() {
		m.lease.use(func(rules *cluster.Lease) { rules.Yield(bootTime(), time.Hour) })
		g.end()
		m.options.Learn()
		go m.enterGeneration(g, r)
	})
}

// enterGeneration replaces a group by r's. It retries for as long as the disk fails.
func (m *Member) enterGeneration(old *group, r *recovery) {
	if m.begins(m.ctx) != nil {
		return
	}
	defer m.ends()
	for told := false; m.ctx.Err() == nil && m.group.Load() == old; told = true {
		err := m.replaceGroup(old, r)
		if err == nil {
			m.options.Log("the cluster was recovered by CLUSTER FAILOVER TAKEOVER: this node goes by the survivors' map now")
			return
		}
		if !told {
			m.options.Log(fmt.Sprintf("this node can't enter the recovered cluster yet: %v", err))
		}
		select {
		case <-time.After(retryEvery):
		case <-m.ctx.Done():
		}
	}
}

func (m *Member) replaceGroup(old *group, r *recovery) error {
	if err := old.close(); err != nil {
		return err
	}
	known := m.current.Load()
	next := &record{ID: known.ID, Joined: true, Map: r.Map, Cluster: known.Cluster, Recovery: r, ResetsLog: true, Forks: known.Forks}
	if known.isNewcomerTo(r.Map) {
		next.Map = known.Map // or it would take itself for forgotten, and stop asking to be added
	}
	if err := m.learn(next); err != nil {
		return err
	}
	return m.resumeGroup()
}

// resetLog replaces the Raft directory by the start of the record's generation. After a crash in the
// middle, the record still asks for it.
func (m *Member) resetLog(known record) error {
	if err := removeStore(m.folder()); err != nil {
		return err
	}
	if err := os.MkdirAll(m.folder(), 0o700); err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStore(m.folder(), keptSnapshots, io.Discard)
	if err != nil {
		return err
	}
	var voters raft.Configuration
	for _, id := range known.Recovery.Voters {
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	first := known.Recovery.Map
	_, addressEncoder := raft.NewInmemTransport("")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, first.Index, 1, voters, first.Index, addressEncoder)
	if err != nil {
		return err
	}
	if err := (&snapshot{first, first.Index}).Persist(sink); err != nil {
		return err
	}
	known.ResetsLog = false
	return m.learn(&known)
}
