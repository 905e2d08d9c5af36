package storage

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/persistence"
)

// This file finds out whether the AOF or the snapshot has the newest state, without loading either. Their
// times alone cannot tell: a server that writes both takes its last snapshot after its last write to the AOF,
// and one that started empty takes a recent snapshot of nothing. So each snapshot has a mark, which says what
// state the AOF was in, and whether the server was using it.

// A fileOrder says how the AOF and the snapshot in a directory stand to each other.
type fileOrder int

const (
	noAOF         fileOrder = iota
	noSnapshot              // but an AOF
	aofUnreadable           // the load says why
	aofAhead                // the snapshot is older
	filesAgree              // both have the same changes
	snapshotAhead           // it has all changes of the AOF, and perhaps later ones
	unmarked                // the snapshot may be later, but its writer says nothing of the AOF: Redis, or 0.6.0
	forked                  // it is from a later server that had not loaded the AOF
	copiedIn                // no server has written it beside this AOF
)

// loadsAOF reports whether a start that is not refused loads the AOF.
func (o fileOrder) loadsAOF(c *config.Config) bool {
	switch o {
	case noSnapshot, aofUnreadable, aofAhead:
		return c.Saves()
	case filesAgree: // only the snapshot lets a replica go on with its stream, and only the AOF can be continued
		return c.AppendOnly
	case unmarked: // as its writer would
		return c.AppendOnly && !c.HasDefaultAOF
	}
	return false
}

func snapshotPath(c *config.Config) string { return filepath.Join(c.Dir, c.DBFilename) }

func aofFolder(c *config.Config) string { return filepath.Join(c.Dir, c.AppendDirname) }

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// files is what the files of a directory say of themselves.
type files struct {
	aof         persistence.AOFStamp
	aofErr      error
	base        persistence.RDBFacts
	snapshot    persistence.RDBFacts
	snapshotErr error
	receipt     receipt
	isKept      bool  // an earlier start has preferred the AOF to this snapshot, and kept a copy
	nowNanos    int64 // of the machine
}

func (s *Store) peekFiles(c *config.Config) files {
	f := files{base: persistence.PeekBase(logPlace(c, s)), receipt: s.readReceipt(c), nowNanos: s.Clock.Machine()}
	f.aof, f.aofErr = persistence.PeekAOF(logPlace(c, s))
	f.snapshot, f.snapshotErr = persistence.PeekSnapshot(s.Disk, snapshotPath(c))
	f.isKept = f.aofErr == nil && persistence.IsSnapshotKept(s.Disk, snapshotPath(c), f.snapshot)
	return f
}

func (f *files) order() fileOrder {
	switch {
	case isMissing(f.aofErr):
		return noAOF
	case f.aofErr != nil:
		return aofUnreadable
	case isMissing(f.snapshotErr):
		return noSnapshot
	case f.snapshotErr != nil:
		return copiedIn
	}
	mark := f.mark()
	isUnchanged := mark.Relation != "" && mark.Stamp == f.aof
	switch {
	case isUnchanged && mark.Relation == persistence.WithAOF:
		return filesAgree
	case isUnchanged && mark.Relation == persistence.AfterAOF:
		return snapshotAhead
	case isUnchanged && !f.isKept:
		return forked
	case f.isForeign():
		return copiedIn
	case f.isKept, f.hasAOFGoneOn():
		return aofAhead
	case mark.Relation == "":
		return unmarked
	case mark.Relation == persistence.WithoutAOF:
		return forked
	case f.receipt.exists() && !f.hasReceipt():
		return copiedIn // it has seen a later AOF than this one
	}
	return snapshotAhead // a power cut has taken the end of the AOF, or that was being closed or replaced
}

func (f *files) hasReceipt() bool { return f.receipt.names(f.snapshot) }

func (f *files) mark() persistence.AOFMark {
	if f.hasReceipt() {
		return f.receipt.mark
	}
	return f.snapshot.Mark
}

// isForeign reports whether the snapshot cannot have been written beside this AOF. Redis and releases up to
// 1.1.0 leave the receipt as it is, so a snapshot that is later than the receipt may be theirs.
func (f *files) isForeign() bool {
	own, its := f.base.Origin.ID, f.snapshot.Origin.ID
	switch {
	case f.hasReceipt():
		return false
	case own != 0 && its != 0 && own != its && f.snapshot.ClockNanos > f.base.ClockNanos:
		return true // a full resync changes the origin, but writes a new base too
	case !f.receipt.exists():
		return false
	case !f.snapshot.ByCellserver && f.isAOFByRedis():
		return false
	case !f.snapshot.ByCellserver:
		return f.snapshot.ClockNanos <= f.aof.ClockNanos // of a later one, only the keys can tell
	case f.snapshot.Mark.Relation == "":
		return true // such as a backup that was taken over the network
	}
	wasClockSetBack := f.aof.ClockNanos < f.receipt.baseNanos
	return f.snapshot.ClockNanos < f.receipt.writtenNanos && !wasClockSetBack
}

// isAOFByRedis reports whether no cellserver has written any of the AOF.
func (f *files) isAOFByRedis() bool {
	return !f.base.ByCellserver && f.aof.ClockNanos <= f.base.ClockNanos
}

// hasAOFGoneOn reports whether a server has written to the AOF since the snapshot began.
func (f *files) hasAOFGoneOn() bool {
	mark := f.mark()
	switch {
	case mark.Relation == persistence.WithAOF && f.aof.ClockNanos >= mark.Stamp.ClockNanos,
		f.aof.ClockNanos >= f.snapshot.ClockNanos:
		return true
	case f.hasReceipt(): // times do not tell if the clock was set back, but that takes a new base
		return f.base.ClockNanos != f.receipt.baseNanos
	}
	// Without a receipt, the only trace of that is a snapshot from the future.
	future := f.nowNanos + int64(clockStep)
	return mark.Stamp.ClockNanos > future && f.aof.ClockNanos <= future
}

// markOfAOF returns the mark for a snapshot that has not read any key yet.
func (s *Store) markOfAOF(c *config.Config) persistence.AOFMark {
	stamp, err := persistence.PeekAOF(logPlace(c, s))
	if err != nil {
		if !s.includesAOF(c) {
			return persistence.AOFMark{}
		}
		stamp = persistence.AOFStamp{} // a rewrite is making or replacing the files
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
