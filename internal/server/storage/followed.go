package storage

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/longlock"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file remembers which history a replica's AOF is a copy of, outside a cluster. The AOF has the offset,
// and a file of one line has the ID. That is not exact enough for a partial resync, but it tells a restarted
// replica that its master lacks nothing. Without the file, the replica sets its keys aside to be safe.

// maxFollowedBytes is more than an ID with its line end.
const maxFollowedBytes = 64

type followedFile struct {
	writing longlock.Mutex
	loaded  atomic.Pointer[persistence.StreamPlace] // nil: the stream knows where the keys are
}

func followedPath(c *config.Config) string { return filepath.Join(c.Dir, c.AppendFilename+".replid") }

// loadFollowed reads the file if the keys are a replica's from its AOF. Otherwise the file is outdated.
func (s *Store) loadFollowed(offset int64, applies bool) {
	if !applies {
		s.removeFollowed()
		return
	}
	file, err := s.Disk.Open(followedPath(s.Config()))
	if err != nil {
		return
	}
	defer file.Close()
	id, _ := io.ReadAll(io.LimitReader(file, maxFollowedBytes)) // a part of an ID matches no history
	s.followed.loaded.Store(&persistence.StreamPlace{ID: strings.TrimSpace(string(id)), Offset: offset})
}

func (s *Store) removeFollowed() {
	if !s.Saves() {
		return // the directory may be another server's
	}
	if err := s.Disk.Remove(followedPath(s.Config())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Log.Verbose("Could not remove the replication ID of the AOF: %v", err)
	}
}

// RecordFollowed brings the file, and that of lastmaster.go, up to date after a resync or a promotion.
func (s *Store) RecordFollowed() {
	s.followed.writing.Lock()
	defer s.followed.writing.Unlock()
	s.followed.loaded.Store(nil)
	s.recordLastMaster()
	if !s.IsReplica() || s.AOF() == nil {
		s.removeFollowed()
		return
	}
	if err := vfs.Replace(s.Disk, followedPath(s.Config()), []byte(s.Stream.History().ID+"\n")); err != nil {
		s.Log.Verbose("Could not save the replication ID of the AOF: %v", err)
	}
}

// PlaceOfKeys returns the history of the keys, and about how much of it they have.
func (s *Store) PlaceOfKeys() persistence.StreamPlace {
	if loaded := s.followed.loaded.Load(); loaded != nil {
		return *loaded
	}
	return s.Stream.Place()
}
