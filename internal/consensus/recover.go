package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// This file recovers a cluster that has lost the majority of its voters.
//
// One survivor asks all others what their logs lead to, takes the most recent map, and declares it the
// start of a new generation of the Raft group, in which only survivors vote. generation.go has how the
// other nodes follow.

// surveyTimeout is how long a node may take to answer before it counts as lost.
const surveyTimeout = 2 * time.Second

// A survivor is what a node contributes to a recovery.
type survivor struct {
	Map         *cluster.Topology // after its whole log
	Term, Last  uint64            // the term and the index of the last entry there
	Committed   uint64            // the index of the last map that it knows to be committed
	Servers     []raft.Server
	KnowsLeader bool
	LacksLog    bool
	Report      cluster.Report
}

// describeSurvivor returns this node's contribution.
func (m *Member) describeSurvivor(g *group) *survivor {
	known, _ := m.Map()
	s := &survivor{
		Last:      g.raft.LastIndex(),
		Committed: known.Index,
		Servers:   g.raft.GetConfiguration().Configuration().Servers,
		LacksLog:  g.stream.suspended.Load(),
		Report:    *m.report(0),
	}
	s.KnowsLeader = g.leader() != "" && !s.LacksLog
	s.Map, s.Term = g.replayLog(known)
	return s
}

// Recover does the work of CLUSTER FAILOVER TAKEOVER. While a majority of voters can be reached, it is
// a forced TakeOver. Otherwise the nodes that can be reached first go on without the others, whose
// replicas replace them; that works on a master too. It calls ready when this node decides.
//
// The caller vouches that the other nodes are stopped. Any that are not may go on deciding until they
// exchange a handshake with a survivor.
func (m *Member) Recover(ready func()) error {
	ctx, cancel := context.WithTimeout(m.ctx, 2*patience)
	defer cancel()
	before := m.current.Load()
	if err := m.checkForced(ctx, "TAKEOVER"); err != nil {
		return err
	}
	if err := m.restoreMajority(ctx, before.ID); err != nil {
		return err
	}
	if err := m.awaitLease(ctx); err != nil {
		return err
	}
	// Operators send the command to every surviving replica, and the first has promoted them all.
	r := m.current.Load()
	hasFailed := slices.ContainsFunc(r.Map.Nodes(), func(n cluster.Node) bool { return n.Failed })
	isRecovered := r.Recovery != before.Recovery || r.Recovery != nil && hasFailed
	if me := r.Map.Node(r.ID); me != nil && me.IsMaster() && (isRecovered || before.isReplica()) {
		ready()
		return nil
	}
	return m.TakeOver(true, nil, ready)
}

// errRetry means that a survey has not settled whether the cluster needs a recovery.
var errRetry = errors.New("ERR This node reaches no majority of voters, but others still follow a leader or are entering a recovery: try again")

// restoreMajority returns once a majority of voters can be reached, if need be in a new generation, in
// which preferred replaces its master if that is lost.
func (m *Member) restoreMajority(ctx context.Context, preferred string) error {
	before := m.current.Load()
	for {
		err := m.tryRecovery(ctx, preferred)
		if m.current.Load().Recovery != before.Recovery {
			return nil
		}
		if !errors.Is(err, errRetry) {
			return err
		}
		select {
		case <-time.After(askLeaderEvery):
		case <-ctx.Done():
			return err
		}
	}
}

func (m *Member) tryRecovery(ctx context.Context, preferred string) error {
	g := m.group.Load()
	if g == nil {
		return nil
	}
	survivors := map[string]*survivor{}
	before, began := m.otherGenerations.Load(), bootTime()
	answers := m.askAll(ctx, surveyTimeout, &request{Survey: true})
	// A node that is just changing its generation is not lost, though it can't answer.
	isChanging := m.otherGenerations.Load() != before
	for id, a := range answers {
		isChanging = isChanging || a.NoLeader
		if a.Survivor != nil {
			survivors[id] = a.Survivor
		}
	}
	// An older node may be in a majority that goes on deciding, and would never hear of the recovery.
	old := slices.DeleteFunc(m.releases.refusedSince(began), func(n OldNode) bool { return m.find(n.id) == nil })
	survivors[g.self] = m.describeSurvivor(g)
	latest := mostRecent(survivors)
	votes := func(id raft.ServerID) bool {
		s := survivors[string(id)]
		return s != nil && !s.LacksLog
	}
	maps.DeleteFunc(survivors, func(id string, _ *survivor) bool { return latest.Map.Node(id) == nil })
	switch {
	case ctx.Err() != nil || g.ctx.Err() != nil || isChanging: // the survey is incomplete
		return errRetry
	case survivors[g.self] == nil:
		return errors.New("ERR This node is not a member of the cluster")
	case isMajority(latest.Servers, votes):
		return nil
	case len(old) > 0:
		return fmt.Errorf("ERR %w", old[0])
	}
	var reports []cluster.Report
	for _, s := range survivors {
		if s.KnowsLeader {
			return errRetry
		}
		reports = append(reports, s.Report)
	}
	for _, n := range latest.Map.Nodes() {
		if m.find(n.ID) == nil { // this node's map is old, so the survey has missed some
			m.book.add(latest.Map.Nodes())
			return errRetry
		}
	}
	// Only the first survivor declares a generation, so commands sent to several at once yield one.
	if first := slices.Min(slices.Collect(maps.Keys(survivors))); first != g.self {
		if a, err := m.ask(ctx, latest.Map.Node(first), &request{Recover: preferred}); err == nil && a.err() != nil {
			return a.err()
		}
		return errRetry
	}
	return m.declareGeneration(ctx, g, latest.Map, reports, preferred)
}

// mostRecent returns the survivor whose log would win an election, unless one that has lost its log
// remembers a later map.
func mostRecent(survivors map[string]*survivor) *survivor {
	best := slices.MaxFunc(slices.Collect(maps.Values(survivors)), func(a, b *survivor) int {
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Last, b.Last))
	})
	for _, s := range survivors {
		if s.LacksLog && s.Committed > best.Map.Index {
			best = s
		}
	}
	return best
}

// declareGeneration starts the generation that follows g's, unless one has been started already.
func (m *Member) declareGeneration(ctx context.Context, g *group, latest *cluster.Topology, survivors []cluster.Report, preferred string) error {
	if err := m.begins(ctx); err != nil {
		return err
	}
	defer m.ends()
	if g.ctx.Err() != nil {
		return errRetry
	}
	place := slices.IndexFunc(latest.Nodes(), func(n cluster.Node) bool { return n.ID == g.self })
	count := m.current.Load().generation()>>tieBreakBits + 1
	r := &recovery{Generation: count<<tieBreakBits | (rand.Uint64()<<placeBits|uint64(place))%(1<<tieBreakBits)}
	r.Map = latest.Recover(survivors, preferred, r.Generation<<indexBits)
	r.Voters = slices.DeleteFunc(r.Map.Voters(g.self, nil), func(id string) bool { return r.Map.Node(id).Failed })
	m.supersede(r)
	return errRetry // until this node has entered it
}
