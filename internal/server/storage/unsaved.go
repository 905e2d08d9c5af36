package storage

import (
	"errors"
	"io/fs"

	"github.com/cellserver/cellserver/internal/config"
)

// This file tells whether a server that cannot write its files would lose anything by stopping.

// NeedsNoSave reports whether a start from the files as they are would lack nothing but the calls that
// aof-min-ttl has skipped. It must be asked before CompleteLog, which gives those calls to the AOF. The
// caller has all shards.
func (s *Store) NeedsNoSave() bool {
	c, aof := s.Config(), s.AOF()
	changes := s.Shards.ExactChanges()
	if aof != nil {
		s.Shards.HandOverRest()
		aof.Flush()
		if aof.HasWrittenAll() && !s.lacksFiles(c) {
			return true
		}
		if c.WritesEveryCall() == "" {
			changes -= s.skippedChanges()
		}
	}
	// The disk may hang, so each test asks it last.
	if saved := s.saved.Load(); saved != nil && saved.changes == changes && saved.files == s.listFiles(c) {
		return true
	}
	hasNothingToKeep := changes == 0 || s.Shards.WriteBase(keyFinder{}, directly, func() int { return 1 }) == nil
	return hasNothingToKeep && s.lacksFiles(c) // files could bring a deleted key back
}

func (s *Store) skippedChanges() (n uint64) {
	for _, i := range s.Shards.All() {
		n += s.Shards.At(i).Engine().Stats().Skipped
	}
	return n
}

// A savedState is a moment at which the files had everything. It is void once they have been changed or removed.
type savedState struct {
	changes uint64 // of the keyspace
	files   string // see listFiles
}

// noteSaved records that a start would find so many changes in the files as they are now.
func (s *Store) noteSaved(c *config.Config, changes uint64) {
	s.saved.Store(&savedState{changes, s.listFiles(c)})
}

// lacksFiles reports whether there is known to be neither a snapshot nor an AOF.
func (s *Store) lacksFiles(c *config.Config) bool {
	names, err := s.Disk.List(aofFolder(c))
	if len(names) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return false
	}
	file, err := s.Disk.Open(snapshotPath(c))
	if err == nil {
		_ = file.Close()
	}
	return errors.Is(err, fs.ErrNotExist)
}
