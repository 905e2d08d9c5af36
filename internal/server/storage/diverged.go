package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/sys/longlock"
	"github.com/cellserver/cellserver/persistence"
)

// This file sets keys aside that a full resync is about to replace, and that no other node may have. They go
// into a snapshot, which is smaller than the AOF and which cellserver restore reads.
//
// The new file always gets the name that the runbook shows. The earlier ones move to other names, since each
// crash of a master can lead to a file, and the latest is not necessarily the one that matters.

const (
	divergedSuffix = ".diverged"
	// maxDivergedFiles includes one that is being written. It bounds the disk space that a master which keeps
	// crashing costs its replica.
	maxDivergedFiles = 3
)

// asideSuffixes follow divergedSuffix. The first is the latest file's, and the others have no order. Only a cluster
// node of release 1.1.0 begins to use the last.
var asideSuffixes = []string{"", ".2", ".3", ".old"}

// A keysVersion tells whether the keys have changed: by revision in a cluster, and otherwise by place.
type keysVersion struct {
	revision revision.Revision
	place    persistence.StreamPlace
}

type divergedFile struct {
	writing longlock.Mutex              // the link to a former master may still be at it
	saved   atomic.Pointer[keysVersion] // nil: the file does not have the keys in memory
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
	c := s.Config()
	version, what := keysVersion{place: s.PlaceOfKeys()}, "This replica may have changes that its master lacks"
	if c.ClusterEnabled {
		own := s.Stream.Revision()
		version, what = keysVersion{revision: own}, "This node has "+own.Describe()+", with changes that its master lacks"
	}
	if saved := s.diverged.saved.Load(); saved != nil && *saved == version {
		return nil // for a resync that has failed
	}
	if !c.Saves() {
		s.Log.Warning("WARNING: %s. They are discarded, because it has neither an AOF nor snapshots", what)
		return nil
	}
	path := snapshotPath(c) + divergedSuffix
	err := s.vacate(path)
	if err == nil {
		err = s.writeAside(path)
	}
	if err != nil {
		return fmt.Errorf("this server may have changes that its master lacks, and cannot set them aside: %w. Make room in %s, "+
			"or give them up: stop it, remove %s and %s, and start it", err, c.Dir, c.AppendDirname, c.DBFilename)
	}
	s.diverged.saved.Store(&version)
	s.diverged.path.Store(path)
	s.Log.Warning("WARNING: %s. It now copies the master's keys, and has set its own aside in %s. If nobody needs them, remove "+
		"that file. To write them over the master's, which undoes later calls on those keys, give it to 'cellserver restore'. "+
		"docs/operate/runbooks.md#keys-that-were-set-aside shows how to look at them first", what, path)
	if files, _, _ := s.findAside(path); len(files) > 1 { // an error costs only this line
		var earlier []string
		for _, file := range files[1:] {
			earlier = append(earlier, file.path)
		}
		s.Log.Warning("Keys that were set aside earlier are in %s", strings.Join(earlier, " and "))
	}
	return nil
}

// An asideFile has keys that were set aside earlier.
type asideFile struct {
	path   string
	origin persistence.Origin
	size   int64
}

// findAside returns the files that exist and the names that are free, both in the order of asideSuffixes.
func (s *Store) findAside(latest string) (files []asideFile, free []string, err error) {
	for _, suffix := range asideSuffixes {
		file := asideFile{path: latest + suffix}
		file.origin, file.size, err = persistence.PeekOrigin(s.Disk, file.path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			free = append(free, file.path)
		case err != nil:
			return nil, nil, err
		default:
			files = append(files, file)
		}
	}
	return files, free, nil
}

// vacate frees the name of the latest file, at the cost of one file at most. It does nothing if the name is free,
// so a write that fails again and again costs no more.
func (s *Store) vacate(latest string) error {
	files, free, err := s.findAside(latest)
	if err != nil || len(files) == 0 || files[0].path != latest {
		return err
	}
	if len(files) < maxDivergedFiles {
		return s.Disk.Rename(latest, free[0])
	}
	lost := s.leastMissed(files)
	if lost == latest {
		err = s.Disk.Remove(latest)
	} else {
		err = s.Disk.Rename(latest, lost)
	}
	if err == nil {
		s.Log.Warning("WARNING: The keys that were set aside in %s earlier are gone, because a server keeps only %d such files", lost, maxDivergedFiles)
	}
	return err
}

// leastMissed returns the smallest file of the present origin, whose keys live on in today's, or else the smallest
// of all. The first of the files is the latest.
func (s *Store) leastMissed(files []asideFile) string {
	if s.Config().ClusterEnabled {
		files = files[1:] // a routine failover leaves no file there, so the latest is from an incident
	}
	worth := func(f asideFile) int {
		if f.origin == s.Stream.Origin() {
			return 0
		}
		return 1
	}
	return slices.MinFunc(files, func(a, b asideFile) int {
		return cmp.Or(cmp.Compare(worth(a), worth(b)), cmp.Compare(a.size, b.size))
	}).path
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
