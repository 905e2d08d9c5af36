package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file decides whether a master that has restarted keeps its slots. Until it has a lease, it
// answers no call and sends no full resync, so it cannot overwrite a replica that has more.

// A standing is what the leader has decided about such a master.
type standing int

const (
	keepsSlots    standing = iota
	undecided              // a node has yet to load its files or to report
	givesWay               // a replica has more, and takes over
	awaitsReplica          // it has lost changes, which only a replica that cannot take over may have
)

// hasLostChanges reports whether a node has loaded less than it once saved.
func (r *Report) hasLostChanges() bool { return !r.IsLoading && !r.Revision.Includes(r.SavedRevision) }

// hasRunAlone reports whether a node has taken all that it had saved out of the cluster, and changed it.
func (r *Report) hasRunAlone() bool {
	return r.Revision.Alone > 0 && r.Revision.Term > 0 && !r.hasLostChanges()
}

// judgeRestart returns the standing of a master that has had no lease since its start, and with givesWay
// its successor.
func (w *Watch) judgeRestart(t *Topology, master *Node, now, lease time.Duration) (standing, *Node) {
	seen := w.nodes[master.ID]
	// If this leader has not known the master's last process, only the replicas can tell how its files were.
	forgot, isUnknown := seen.Forgets || seen.unsaved, seen.trusted == ""
	mayLack := (forgot || isUnknown) && !seen.WasSaved || seen.hasLostChanges()
	if mayLack && w.expectsReplicas(t, master, seen.booted, now, lease) {
		return undecided, nil
	}
	byFiles, latest := w.compareCopies(t, master, now, lease)
	running := w.fittest(t, master, now, lease)
	if seen.hasRunAlone() { // no replica has that run, whatever else it has
		byFiles, latest, running = keepsSlots, nil, nil
	}
	switch {
	case running != nil && seen.IsLoading && !w.nodes[running.ID].HasSynced:
		return undecided, nil // all have been stopped, and the master may have run alone since
	case byFiles == givesWay && seen.hasLostChanges():
		return givesWay, latest
	case running != nil && mayLack && (forgot || seen.hasLostChanges() || w.nodes[running.ID].DoubtsMaster):
		return givesWay, w.successor(t, master, now, lease)
	case byFiles == keepsSlots && w.expectsClocks(t, seen, now, lease):
		return undecided, nil
	}
	return byFiles, latest
}

// compareCopies is judgeRestart by the revisions alone, which restarted replicas have too.
func (w *Watch) compareCopies(t *Topology, master *Node, now, lease time.Duration) (standing, *Node) {
	seen, replicas := w.nodes[master.ID], t.Replicas(master.ID)
	order, isComparable := orderOfCopies(&seen.Report)
	switch {
	case len(replicas) == 0:
		return keepsSlots, nil
	case seen.IsLoading:
		return undecided, nil
	case !isComparable:
		return keepsSlots, nil
	}
	var known []*Report
	isAnyDue := false
	for _, n := range replicas {
		r, isHeard := w.nodes[n.ID], w.IsHeard(n.ID, now, lease)
		if isHeard && r.heard >= seen.booted && r.Index >= n.Since && !r.IsLoading {
			known = append(known, &r.Report)
		} else if isHeard && now-seen.loaded <= lease {
			isAnyDue = true
		}
	}
	slices.SortFunc(known, compareReplicas)
	best := &seen.Report
	for _, r := range known {
		if r.Priority != 0 && order(r, best) > 0 {
			best = r
		}
	}
	// One replica is enough to vouch for the master, so that a node that is down delays no start.
	isVouchedFor := best.Node == master.ID && len(known) > 0 && !seen.IsEmpty
	mayBeMore := len(known) < len(replicas) || slices.ContainsFunc(known, func(r *Report) bool { return order(r, best) > 0 })
	switch {
	case isAnyDue, !isVouchedFor && w.expectsReplicas(t, master, seen.booted, now, lease):
		return undecided, nil
	case mayBeMore && seen.hasLostChanges() && !best.Revision.Includes(seen.SavedRevision):
		return awaitsReplica, nil
	case best.Node != master.ID:
		return givesWay, t.Node(best.Node)
	}
	return keepsSlots, nil
}

// orderOfCopies returns a comparison by which the better copy of a master's keys is the greater. There
// is none if its files are from a release without revisions.
func orderOfCopies(master *Report) (order func(a, b *Report) int, isComparable bool) {
	lineage := cmp.Or(master.SavedRevision.Lineage, master.Revision.Lineage)
	hasNothing := master.IsEmpty && master.Revision.IsZero()
	revisionOf := func(r *Report) revision.Revision { return r.Revision.In(cmp.Or(lineage, r.Revision.Lineage)) }
	return func(a, b *Report) int {
		if hasNothing && a.IsEmpty && b.IsEmpty && lineage == 0 { // as in a cluster that is being formed
			return 0
		}
		return cmp.Or(revisionOf(a).Weigh(revisionOf(b)), first(hasNothing && a.IsEmpty, hasNothing && b.IsEmpty))
	}, lineage != 0 || hasNothing
}
