package persistence

import "github.com/cellserver/cellserver/internal/replication/revision"

// The files of a cluster's node record the revision of their keys. An RDB file has the field auxRevision,
// and in a log, each write of changes ends with a record. Releases up to 1.1.0 wrote a revision from outside
// the cluster into a second field, auxAlone, which comes later and so wins.
const (
	auxRevision = "cellserver-revision"
	auxAlone    = "cellserver-alone"
)

// revisions are those of a log's files. Each is zero until this process has written one.
type revisions struct {
	source          func() revision.Revision // nil: there is none
	ofWrite         func() revision.Revision // set outside a cluster
	written, synced revision.Revision
}

func (r *revisions) current() revision.Revision {
	if r.source == nil {
		return revision.Revision{}
	}
	if r.ofWrite != nil {
		return r.source().Then(r.written)
	}
	return r.source()
}

// forWrite returns the revision that ends a write of changes, or the zero value if it needs none.
func (r *revisions) forWrite() revision.Revision {
	if r.ofWrite == nil {
		return r.current()
	}
	if next := r.ofWrite(); !r.written.Includes(next) {
		return next
	}
	return revision.Revision{}
}

// RecordRevisionsAlone is RecordRevisions outside a cluster, where current may lag behind the changes. A
// write of changes records what ofWrite returns, if that is new.
func (l *Log) RecordRevisionsAlone(current, ofWrite func() revision.Revision) {
	l.revisions.source, l.revisions.ofWrite = current, ofWrite
}

// RecordRevisions makes the log record what current returns. All changes up to that revision must have
// been appended, or skipped on purpose. It must be called before the log is shared, and current must
// not use the log.
func (l *Log) RecordRevisions(current func() revision.Revision) { l.revisions.source = current }

// SavedRevision returns a revision that a start would find even after a power cut, or the zero value.
func (l *Log) SavedRevision() revision.Revision {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stats.WaitingForBase || l.outdated {
		return revision.Revision{}
	}
	return l.revisions.synced
}

// writeLastRevision records a revision that came without a change. A failure loses no key, so it is no
// error. The caller holds mu and has acquired the disk.
func (l *Log) writeLastRevision() {
	last := l.revisions.current()
	if l.err != nil || l.revisions.written.Includes(last) {
		return
	}
	var err error
	l.unlocked(func() { _, err = l.disk.append(nil, trailer{revision: last}, l.clock.Load()) })
	if err == nil {
		l.revisions.written = last
	}
}
