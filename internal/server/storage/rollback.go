package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cellserver/cellserver/persistence"
)

// This file sets the keys of a replica outside a cluster aside, before a full resync that may undo changes.
// Each crash of the master leads to such a file, so the latest one is not necessarily the one that matters.

// maxRollbackFiles bounds the disk space that a master which keeps crashing costs its replica.
const maxRollbackFiles = 3

// SaveBeforeRollback returns nil once the keys may be replaced.
func (s *Store) SaveBeforeRollback() error {
	s.diverged.writing.Lock()
	defer s.diverged.writing.Unlock()
	place := s.PlaceOfKeys()
	if saved := s.diverged.savedAt.Load(); saved != nil && *saved == place {
		return nil // for an attempt that has failed
	}
	path, isTaken, err := s.rollbackPath()
	if err == nil {
		err = s.writeAside(path)
	}
	if err != nil {
		return fmt.Errorf("this replica may have changes that its master lacks, and cannot set them aside: %w. Make room in %s, "+
			"or give them up: stop it, and start it with an empty dir", err, s.Config().Dir)
	}
	s.diverged.savedAt.Store(&place)
	s.diverged.path.Store(path)
	if isTaken {
		s.Log.Warning("WARNING: The keys that were set aside in %s earlier are gone, because a replica keeps only %d such files", path, maxRollbackFiles)
	}
	s.Log.Warning("WARNING: This replica may have changes that its master lacks, so it has set its keys aside in %s before the full resync. "+
		"If nobody needs them, remove that file. docs/operate/runbooks.md#keys-that-were-set-aside shows how to bring them back", path)
	return nil
}

// rollbackPath returns the first free name. If all are taken, it returns the file that is least likely to be
// missed: one of the present origin, whose keys live on in today's, and among those the smallest.
func (s *Store) rollbackPath() (path string, isTaken bool, err error) {
	type candidate struct {
		path  string
		worth int
		size  int64
	}
	var taken []candidate
	for n := 1; n <= maxRollbackFiles; n++ {
		file := candidate{path: snapshotPath(s.Config()) + divergedSuffix}
		if n > 1 {
			file.path += fmt.Sprint(".", n)
		}
		var origin persistence.Origin
		origin, file.size, err = persistence.PeekOrigin(s.Disk, file.path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return file.path, false, nil
		case err != nil:
			return "", false, err
		case origin != s.Stream.Origin():
			file.worth++
		}
		taken = append(taken, file)
	}
	least := slices.MinFunc(taken, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.size, b.size)) })
	return least.path, true, nil
}

// errHasKeys ends the walk of HasLiveKeys.
var errHasKeys = errors.New("there is a key")

type keyFinder struct{}

func (keyFinder) Write(_ int, entries []byte) error {
	if len(entries) > 0 {
		return errHasKeys
	}
	return nil
}

// HasLiveKeys reports whether a snapshot would have any key. The shards' counts cannot tell, since they
// include expired keys. If the walk fails, it reports true.
func (s *Store) HasLiveKeys() bool { return s.Shards.WritePieces(keyFinder{}, s.BetweenPasses) != nil }
