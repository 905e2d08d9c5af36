package storage

import (
	"fmt"

	"github.com/cellserver/cellserver/persistence"
)

// CompleteLog returns nil if there is no AOF, or if a start would find all changes so far in it. The
// disk may work again, so it first repeats what has failed. The caller has all shards.
func (s *Store) CompleteLog() error {
	aof := s.aof.Load()
	if aof == nil {
		return nil
	}
	aof.Retry()
	s.Shards.WriteSkipped()
	s.Shards.HandOverRest()
	s.writeMissingBase(aof)
	// A first rewrite that is under way needs the shards. Nothing rests on it yet, and CloseLog repeats it.
	if err := aof.Persist(); err != nil && err != persistence.ErrNoBase {
		return fmt.Errorf("the AOF, which the next start loads, lacks changes: %w", err)
	}
	return nil
}

// writeMissingBase makes the rewrite that the log waits for, unless that is under way. The log keeps
// the error. Nothing else may use the shards.
func (s *Store) writeMissingBase(aof *persistence.Log) {
	if !aof.Stats().WaitingForBase {
		return
	}
	if rewrite, err := aof.Rewrite(s.logHeader()); err == nil {
		_ = s.writeBase(aof, rewrite, s.askingForTime(directly))
	}
}

// Abandon lets the server end with outdated files, because another server has the keys or nobody needs
// them. It takes no last snapshot, and what the AOF lacks is no error.
func (s *Store) Abandon() {
	s.abandoned.Store(true)
	s.Snapshots.SaveAtEnd(false)
}
