package storage

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/config"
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
	noSnapshot              // but an AOF
	aofAhead                // the snapshot is older
	filesAgree              // both have the same changes
	snapshotAhead           // it has all changes of the AOF, and perhaps later ones
	snapshotLater           // it is from a later server that did not use the AOF, and may lack changes of that
	filesUnclear            // each may have changes that the other lacks
)

// loadsAOF reports whether a start loads the AOF, if there is one. Where each file may have changes that
// the other lacks, appendonly yes asks for the AOF, and a server without that directive takes the later file.
func (o fileOrder) loadsAOF(c *config.Config) bool {
	prefersSnapshot := o == snapshotAhead || o == snapshotLater && c.HasDefaultAOF
	return c.AppendOnly && !prefersSnapshot
}

// isUnclear reports whether each file may have changes that the other lacks.
func (o fileOrder) isUnclear() bool { return o == snapshotLater || o == filesUnclear }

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
		return noSnapshot
	case err != nil:
		return filesUnclear
	case isUnchanged && mark.Relation == persistence.WithAOF:
		return filesAgree
	case isUnchanged && mark.Relation == persistence.AfterAOF:
		return snapshotAhead
	case isUnchanged:
		return snapshotLater
	case mark.Relation == persistence.WithAOF && stamp.ClockNanos >= mark.Stamp.ClockNanos:
		return aofAhead
	case stamp.ClockNanos >= snapshotNanos:
		return aofAhead
	case mark.Relation == persistence.WithAOF: // the clock was set back, or the AOF was replaced by an older one
		return filesUnclear
	}
	return snapshotLater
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
