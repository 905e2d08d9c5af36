package storage

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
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
	case c.AppendOnly && l.order == snapshotAhead:
		s.Log.Warning("%s was saved after the server had stopped writing the AOF, so it was loaded in place of the AOF", snapshotPath(c))
	case c.AppendOnly:
		s.Log.Warning("WARNING: %s has an AOF, which was not loaded, because %s is later. It may have data that this server lacks. "+
			"docs/operate/persistence.md#a-file-that-was-not-loaded shows how to get that", aofFolder(c), c.DBFilename)
	case l.order == filesAgree || l.order == snapshotAhead:
		s.includedAOF.Store(aofFolder(c))
	case !c.Given("appendonly"): // the AOF may be that of a running server
		s.Log.Warning(`WARNING: %s has an AOF, which was not loaded, because save is "" and appendonly is not set. `+
			"If it has this server's data, restart with appendonly yes now", aofFolder(c))
	default:
		s.Log.Warning("WARNING: %s has an AOF, which was not loaded, because appendonly is no. It may have data that this server lacks. "+
			"To use it, restart with appendonly yes now. If nobody needs it, remove that folder", aofFolder(c))
	}
}

// setAOFAside keeps a new AOF from replacing one whose changes the server may lack.
func (s *Store) setAOFAside(c *config.Config) (done bool, err error) {
	name, err := persistence.SetAOFAside(logPlace(c, s))
	if name != "" {
		s.Log.Warning("The AOF that was not loaded stays in %s, with the manifest %s.manifest. "+
			"If nobody needs it, remove that manifest and the files that it lists", aofFolder(c), name)
	}
	return name != "", err
}

// passOverSnapshot is for a start that has loaded the AOF.
func (l *load) passOverSnapshot() error {
	s, file := l.store, snapshotPath(l.config)
	if l.order == aofAhead { // nothing tells the server's own last snapshot from a backup that was copied here
		s.Log.Warning("%s was not loaded, because the AOF is newer, as is usual after a crash. If you meant to restore that snapshot, "+
			"see docs/operate/backup.md#restoring", file)
	}
	if !l.order.isUnclear() || !l.snapshotDiffers() {
		return nil
	}
	if err := s.Closing(); err != nil { // the comparison was abandoned
		return err
	}
	s.Log.Warning("WARNING: %s was not loaded, because appendonly is yes. It differs from the AOF, and may be newer", file)
	if name, err := persistence.KeepSnapshot(s.Disk, file); err != nil {
		s.Log.Warning("Copy that file now, because the next snapshot replaces it, and the server could not keep it: %v", err)
	} else {
		s.Log.Warning("It is kept as %s. To write its keys over those of the AOF, give that file to 'cellserver restore'", name)
	}
	return nil
}

// snapshotDiffers compares the snapshot with the loaded keys. Without a mark, only that tells the last
// snapshot of a server with an AOF from that of a later server without one.
func (l *load) snapshotDiffers() bool {
	options := l.options
	options.Shadow = nil
	sink := &comparison{Sink: persistence.Discard(l.data.KeepsString), loaded: l.data}
	if _, err := persistence.LoadSnapshot(l.store.Disk, snapshotPath(l.config), options, sink); err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return sink.differs || sink.keys < l.keys()
}

// A comparison is a sink that looks up each entry among the loaded keys.
type comparison struct {
	persistence.Sink
	loaded  persistence.Sink
	keys    int
	differs bool
}

func (c *comparison) Store(db int, key []byte, tatNanos int64) {
	var digits [20]byte
	got, _, _ := c.loaded.LookupString(db, key)
	c.keys++
	c.differs = c.differs || !bytes.Equal(got, strconv.AppendInt(digits[:0], tatNanos, 10))
}

func (c *comparison) StoreString(db int, key, value []byte, expiryMillis int64) {
	got, gotExpiry, found := c.loaded.LookupString(db, key)
	c.keys++
	c.differs = c.differs || !found || !bytes.Equal(got, value) || gotExpiry != expiryMillis
}

// warnOfOtherNames names the newest snapshot or AOF in dir that the configuration does not name, if it
// is newer than those that it does. It may be another server's, so it is neither loaded nor changed.
func (l *load) warnOfOtherNames(loadedNanos int64) {
	s, c := l.store, l.config
	newestNanos, _, _ := persistence.PeekSnapshot(s.Disk, snapshotPath(c))
	newestNanos = max(newestNanos, loadedNanos)
	if l.order.isUnclear() {
		newestNanos = loadedNanos // the snapshot may belong to an AOF of another name
	}
	var newest, settings string
	for _, name := range regularFiles(c.Dir, "*.rdb") {
		nanos, _, err := persistence.PeekSnapshot(s.Disk, filepath.Join(c.Dir, name))
		if err == nil && nanos > newestNanos && name != c.DBFilename {
			newestNanos, newest, settings = nanos, name, "dbfilename"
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
