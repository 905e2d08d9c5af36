package consensus

import (
	"time"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file records in nodes.conf what the node's data files have. A start that loads less knows that it
// has lost changes, even while no replica is there to compare with. An earlier release drops the field
// when it writes the file, so the record never outlasts a downgrade.

// noteSavedEvery is how often the file is written only because keys have changed.
const noteSavedEvery = 5 * time.Second

// noteSaved brings the record up to date if isDue is set or there is a new term. Before its first lease
// the node may have lost changes, and must not forget that.
func (m *Member) noteSaved(isDue bool) (changed bool) {
	if m.options.Saved == nil || !m.HasHadLease() {
		return false
	}
	saved, known := m.options.Saved()
	changed = m.noteEndedRun(saved, known)
	saved = saved.InCluster()
	before := m.current.Load().Saved
	if !known || saved == before || !isDue && saved.Term == before.Term {
		return changed
	}
	m.update(func(r *record) { r.Saved = saved })
	return true
}

// noteEndedRun records that the files still end with a run outside the cluster, although the node has gone
// on from that run or has set it aside. After a crash, the run must not win over the changes since.
func (m *Member) noteEndedRun(inFiles revision.Revision, known bool) (changed bool) {
	loaded := m.loaded.Load()
	if loaded == nil {
		return false
	}
	if !known {
		inFiles = *loaded
	}
	var ended revision.Revision
	if inFiles.Alone > 0 {
		now := m.options.Report()
		if now.IsLoading {
			return false
		}
		if now.Revision.Alone == 0 {
			ended = inFiles
		}
	}
	if ended == m.current.Load().EndedRun {
		return false
	}
	m.update(func(r *record) { r.EndedRun = ended })
	return true
}

// RevisionOfFiles returns the revision that this node has after loading files with another.
func (m *Member) RevisionOfFiles(loaded revision.Revision, hasKeys bool) revision.Revision {
	defer m.loaded.Store(&loaded)
	switch r := m.current.Load(); {
	case loaded.IsZero() && hasKeys && !r.Saved.IsZero():
		// The keys are from outside the cluster. Any copy of the cluster's is better, but none includes them.
		return revision.Revision{Lineage: r.Saved.Lineage, Alone: 1}
	case loaded == r.EndedRun:
		return loaded.InCluster()
	}
	return loaded
}

// RecordSaved writes what Options.Saved returns at the very end, after Close.
func (m *Member) RecordSaved() error {
	if !m.noteSaved(true) {
		return nil
	}
	return m.current.Load().save(m.options.Disk, m.options.Path)
}

// HasLostChanges reports whether the node has loaded less than it once saved, and no leader has judged that.
func (m *Member) HasLostChanges(loaded revision.Revision) bool {
	return m.group.Load() != nil && !m.HasHadLease() && !loaded.Includes(m.current.Load().Saved)
}
