package storage

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file reports data that a start has not loaded, and keeps it from being overwritten.

// passOverAOF is for a start that has not loaded the AOF.
func (l *load) passOverAOF() {
	s, c := l.store, l.config
	switch {
	case l.order == noAOF:
	case l.order == filesAgree || l.order == snapshotAhead:
		s.includedAOF.Store(aofFolder(c))
	case c.Saves():
		s.Log.Warning("WARNING: %s has an AOF, which was not loaded, because %s is from a server that may not have used it. It may have "+
			"data that this server lacks. See docs/operate/persistence.md#a-file-that-was-not-loaded", aofFolder(c), c.DBFilename)
		if l.order == unmarked && !c.AppendOnly {
			_ = s.setAOFAside(c) // or the next snapshot counts as forked from it, and a start with the AOF on is refused
		}
	default: // the AOF may be that of a running server
		s.Log.Warning(`WARNING: %s has an AOF, which was not loaded, because save is "" and appendonly is not yes. `+
			"If it has this server's data, restart with appendonly yes now", aofFolder(c))
	}
}

// setAOFAside keeps a new AOF from replacing one whose changes the server may lack.
func (s *Store) setAOFAside(c *config.Config) error {
	name, err := persistence.SetAOFAside(logPlace(c, s))
	if name != "" {
		s.Log.Warning("The AOF that was not loaded stays in %s, with the manifest %s.manifest. "+
			"If nobody needs it, remove that manifest and the files that it lists", aofFolder(c), name)
	}
	return err
}

// passOverSnapshot is for a start that has loaded the AOF.
func (l *load) passOverSnapshot() {
	s, file := l.store, snapshotPath(l.config)
	s.includedAOF.Store(aofFolder(l.config))
	switch l.order {
	case aofAhead:
		s.Log.Notice("%s was not loaded, because the AOF is newer", file)
	case unmarked:
		s.Log.Warning("WARNING: %s was not loaded, because appendonly is yes. It differs from the AOF, and may be newer", file)
		if name, err := persistence.KeepSnapshot(s.Disk, file); err != nil {
			s.Log.Warning("Copy that file now, because the next snapshot replaces it, and the server could not keep it: %v", err)
		} else {
			s.Log.Warning("It is kept as %s. To write its keys over those of the AOF, give that file to 'cellserver restore'", name)
		}
	}
}

// warnOfOtherNames names the newest snapshot or AOF in dir that the configuration does not name, if it
// is newer than those that it does. It may be another server's, so it is neither loaded nor changed.
func (l *load) warnOfOtherNames(loadedNanos int64) {
	s, c := l.store, l.config
	newestNanos := max(l.files.snapshot.ClockNanos, loadedNanos)
	if l.order == unmarked {
		newestNanos = loadedNanos // the snapshot may belong to an AOF of another name
	}
	var newest, settings string
	for _, name := range regularFiles(c.Dir, "*.rdb") {
		other, err := persistence.PeekSnapshot(s.Disk, filepath.Join(c.Dir, name))
		if err == nil && other.ClockNanos > newestNanos && name != c.DBFilename {
			newestNanos, newest, settings = other.ClockNanos, name, "dbfilename"
		}
	}
	for _, name := range regularFiles(c.Dir, "*/*.manifest") {
		place := logPlace(c, s)
		place.DirName, place.FileName = path.Dir(name), strings.TrimSuffix(path.Base(name), ".manifest")
		isOwn := place.DirName == c.AppendDirname && place.FileName == c.AppendFilename
		if stamp, err := persistence.PeekAOF(place); err == nil && stamp.ClockNanos > newestNanos && !isOwn {
			newestNanos, newest, settings = stamp.ClockNanos, name, "appenddirname and appendfilename"
		}
	}
	if newest != "" {
		s.Log.Warning("WARNING: %q is newer than anything that was loaded. If it has this server's data, correct %s, and restart now",
			filepath.Join(c.Dir, newest), settings)
	}
}

// regularFiles returns the finished files in dir that match a pattern. Opening a pipe would block.
func regularFiles(dir, pattern string) (names []string) {
	root := os.DirFS(filepath.Clean(dir))
	matches, _ := fs.Glob(root, pattern) // only a wrong pattern is an error
	for _, name := range matches {
		info, err := fs.Stat(root, name)
		if err == nil && info.Mode().IsRegular() && !strings.HasPrefix(path.Base(name), vfs.TempPrefix) {
			names = append(names, name)
		}
	}
	return names
}
