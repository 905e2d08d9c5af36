package storage

import (
	"math/bits"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file keeps the revision of a cluster node's files while they are used outside the cluster, so that
// the node can come back with what it has counted there.

// An aloneRun began with files that had a revision.
type aloneRun struct {
	loaded  revision.Revision
	changes uint64 // the shards' count after the load
}

// revisionAt returns the revision for a file that has at least that many of the shards' changes.
func (s *Store) revisionAt(changes uint64) revision.Revision {
	run := s.alone.Load()
	if run == nil {
		return s.Stream.Revision()
	}
	r := run.loaded
	if changes > run.changes { // rounded, so that few writes to the AOF need a record
		r.Alone += 1 << (bits.Len64(changes-run.changes) - 1)
	}
	return r
}

func (s *Store) revision() revision.Revision { return s.revisionAt(s.Shards.Changes()) }

// revisionOfWrite is revision for a write of changes, which the shards may not have counted yet.
func (s *Store) revisionOfWrite() revision.Revision {
	if run := s.alone.Load(); run != nil {
		return s.revisionAt(max(s.Shards.Changes(), run.changes+1))
	}
	return revision.Revision{}
}

// KeysReplaced says that a full resync has replaced or dropped all keys.
func (s *Store) KeysReplaced() {
	s.alone.Store(nil)
	s.diverged.saved.Store(nil)
	s.followed.loaded.Store(nil)
}
