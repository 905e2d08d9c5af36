package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/sys/longlock"
	"github.com/cellserver/cellserver/persistence"
)

// This file sets keys aside that a full resync is about to replace, and that no other node has. They go
// into a snapshot, which is smaller than the AOF and which cellserver restore reads. In a cluster, there are
// never more than two such files, including one that is being written.

const (
	divergedSuffix = ".diverged"
	olderSuffix    = ".old"
)

type divergedFile struct {
	writing longlock.Mutex                          // the link to a former master may still be at it
	saved   atomic.Pointer[revision.Revision]       // nil: the file does not have the keys in memory
	savedAt atomic.Pointer[persistence.StreamPlace] // the same outside a cluster: see rollback.go
	path    atomic.Value
}

// DivergedFile returns the file into which this process has set keys aside, or "".
func (s *Store) DivergedFile() string {
	path, _ := s.diverged.path.Load().(string)
	return path
}

// SetKeysAside returns nil once the keys may be replaced.
func (s *Store) SetKeysAside() error {
	s.diverged.writing.Lock()
	defer s.diverged.writing.Unlock()
	c, own := s.Config(), s.Stream.Revision()
	if saved := s.diverged.saved.Load(); saved != nil && *saved == own {
		return nil
	}
	what := "This node has " + own.Describe() + ", with changes that its master lacks"
	if !c.Saves() {
		s.Log.Warning("WARNING: %s. They are discarded, because it has neither an AOF nor snapshots", what)
		return nil
	}
	path := snapshotPath(c) + divergedSuffix
	if err := s.writeDiverged(path); err != nil {
		return fmt.Errorf("this node has changes that its master lacks, and cannot set them aside: %w. Make room, or give them up: "+
			"stop it, remove %s and %s, and start it", err, c.AppendDirname, c.DBFilename)
	}
	s.diverged.saved.Store(&own)
	s.diverged.path.Store(path)
	s.Log.Warning("WARNING: %s. It now copies the master's keys, and has set its own aside in %s. If nobody needs them, remove "+
		"that file. To write them over the master's, which undoes later calls on those keys, give it to 'cellserver restore'. "+
		"docs/operate/runbooks.md#keys-that-were-set-aside shows how to look at them first", what, path)
	return nil
}

func (s *Store) writeDiverged(path string) error {
	if err := s.Disk.Rename(path, path+olderSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.writeAside(path)
}

// writeAside writes a snapshot that no start loads.
func (s *Store) writeAside(path string) error {
	file, err := persistence.NewSnapshot(s.Disk, path, persistence.RDBHeader{
		ClockNanos: s.Clock.Now(), Version: serverid.RedisVersion, Revision: s.Stream.Revision(), Origin: s.Stream.Origin(),
	})
	if err != nil {
		return err
	}
	file.WriteScripts(s.Scripts.Texts())
	if err := s.Shards.WritePieces(file, s.BetweenPasses); err != nil {
		file.Abort()
		return err
	}
	return file.Finish()
}
