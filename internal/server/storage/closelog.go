package storage

import (
	"cmp"

	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/persistence"
)

// This file ends the AOF with a rewrite. That leaves only files in Redis's formats, which Redis and the
// last release can open, and makes the next start quick.

// CloseLog writes what is left, once the loops have ended.
func (s *Store) CloseLog() error {
	s.rewrites.Wait()
	s.logCloses.Wait()
	aof := s.aof.Load()
	if aof == nil {
		s.convertUnusedAOF()
		return nil
	}
	s.Shards.WriteSkipped() // only a crash may lose them
	s.Shards.HandOverRest()
	if !s.Config().ClusterEnabled {
		aof.RecordOffset(s.Stream.Offset()) // the next start may be with sync-replicas
	}
	notConverted := s.writeLastBase(aof)
	if err := aof.Close(); err != nil && !s.abandoned.Load() {
		return err
	}
	s.warnIfCompact(notConverted)
	return nil
}

// convertUnusedAOF is for an AOF that is off, and whose changes the server has. Its increments would keep
// others from starting, although the snapshot has everything.
func (s *Store) convertUnusedAOF() {
	c := s.Config()
	isSaving := c.Saves() && !s.IsLoading() && s.Snapshots.savingAtEnd.Load() != saveNever
	if !isSaving || !s.includesAOF(c) || !persistence.IsCompact(logPlace(c, s)) {
		return
	}
	aof, err := s.openAOF(c, nil)
	if err == nil {
		err = cmp.Or(s.writeLastBase(aof), aof.Close())
	}
	s.warnIfCompact(err)
}

// writeLastBase leaves the AOF as complete as it was if it fails. Nothing else may use the shards.
func (s *Store) writeLastBase(aof *persistence.Log) error {
	header := s.logHeader()
	if offset := s.Stream.Offset(); offset > 0 && !s.Config().ClusterEnabled {
		// An unknown ID rules out a partial resync.
		header.Stream = persistence.StreamPlace{ID: serverid.NewID(), Offset: offset}
	}
	s.Log.Notice("Rewriting the AOF before exiting.")
	rewrite, err := aof.Rewrite(header)
	if err == nil {
		err = s.writeKeys(s.newBaseWriter(aof, rewrite), s.askingForTime(directly))
	}
	if err != nil {
		return err
	}
	return rewrite.FinishLast()
}

func (s *Store) warnIfCompact(cause error) {
	if cause != nil && persistence.IsCompact(logPlace(s.Config(), s)) {
		s.Log.Warning("The last rewrite of the AOF failed: %v. This release can open the AOF, but Redis and earlier releases "+
			"cannot, until the server has stopped without this warning", cause)
	}
}
