package storage

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file decides whether the AOF or the snapshot has the newest state. Their times alone cannot
// tell: a server that writes both takes its last snapshot after its last write to the AOF, and one that
// started empty takes a recent snapshot of nothing. So each snapshot has a mark, which says what state
// the AOF was in, and whether the server was using it.

// A fileOrder says how the AOF and the snapshot in a directory stand to each other.
type fileOrder int

const (
	noAOF         fileOrder = iota
	aofAhead                // the snapshot is older, or there is none
	filesAgree              // both have the same changes
	snapshotAhead           // it has all changes of the AOF, and perhaps later ones
	filesUnclear            // each may have changes that the other lacks
)

func snapshotPath(c *config.Config) string { return filepath.Join(c.Dir, c.DBFilename) }

func aofFolder(c *config.Config) string { return filepath.Join(c.Dir, c.AppendDirname) }

// orderOfFiles leaves it to the load to report a file that cannot be read.
func (s *Store) orderOfFiles(c *config.Config) fileOrder {
	stamp, err := persistence.PeekAOF(logPlace(c, s))
	if errors.Is(err, fs.ErrNotExist) {
		return noAOF
	}
	if err != nil {
		return filesUnclear
	}
	snapshotNanos, mark, err := persistence.PeekSnapshot(s.Disk, snapshotPath(c))
	isUnchanged := mark.Relation != "" && mark.Stamp == stamp
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return aofAhead
	case err != nil:
		return filesUnclear
	case isUnchanged && mark.Relation == persistence.WithAOF:
		return filesAgree
	case isUnchanged && mark.Relation == persistence.AfterAOF:
		return snapshotAhead
	case isUnchanged:
		return filesUnclear
	case mark.Relation == persistence.WithAOF && stamp.ClockNanos >= mark.Stamp.ClockNanos:
		return aofAhead
	case stamp.ClockNanos >= snapshotNanos:
		return aofAhead
	}
	return filesUnclear
}

// markOfAOF returns the mark for a snapshot that has not read any key yet.
func (s *Store) markOfAOF(c *config.Config) persistence.AOFMark {
	stamp, err := persistence.PeekAOF(logPlace(c, s))
	if err != nil {
		return persistence.AOFMark{}
	}
	mark := persistence.AOFMark{Relation: persistence.WithAOF, Stamp: stamp}
	switch aof := s.aof.Load(); {
	case !s.includesAOF(c):
		mark.Relation = persistence.WithoutAOF
	case aof == nil || aof.Err() != nil || aof.Stats().WaitingForBase:
		mark.Relation = persistence.AfterAOF
	}
	return mark
}

// includesAOF reports whether the keys in memory include all changes of the AOF that c names.
func (s *Store) includesAOF(c *config.Config) bool { return s.includedAOF.Load() == aofFolder(c) }

// AdoptAOF turns appendonly on in c if nobody has set it, and an AOF has the newest state. Call it
// before anything else goes by c.
func (s *Store) AdoptAOF(c *config.Config) {
	if c.AppendOnly || c.Given("appendonly") {
		return
	}
	if order := s.orderOfFiles(c); order != aofAhead && order != filesAgree {
		return
	}
	if s.isAOFInUse(c) {
		return
	}
	c.AppendOnly = true
	s.Log.Warning("appendonly is not set, and the AOF in %s has the newest data, so the server goes on with appendonly yes. "+
		"Was the configuration file left out? To load %s instead, set appendonly no", aofFolder(c), c.DBFilename)
}

// isAOFInUse reports whether another server that runs in the same directory has the AOF.
func (s *Store) isAOFInUse(c *config.Config) bool {
	lock, err := s.Disk.Lock(aofFolder(c))
	if err == nil {
		_ = lock.Close()
	}
	return errors.Is(err, vfs.ErrLocked)
}
