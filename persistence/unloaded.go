package persistence

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// unloadedSuffix marks files that a server has not loaded, and would otherwise have overwritten.
const unloadedSuffix = ".unloaded"

// KeepSnapshot gives a snapshot a second name, unless it has one, and returns that name. The next
// snapshot then does not destroy it.
func KeepSnapshot(fsys vfs.FS, path string) (name string, err error) {
	return keep(fsys, path, unloadedSuffix)
}

// IsSnapshotKept reports whether KeepSnapshot has given that snapshot a second name.
func IsSnapshotKept(fsys vfs.FS, path string, snapshot RDBFacts) bool {
	dir := filepath.Dir(path)
	names, _ := fsys.List(dir)
	return slices.ContainsFunc(names, func(name string) bool {
		if !strings.HasPrefix(name, filepath.Base(path)+unloadedSuffix) {
			return false
		}
		kept, err := PeekSnapshot(fsys, filepath.Join(dir, name))
		return err == nil && kept == snapshot
	})
}

// SetAOFAside renames the manifest of an AOF, so that a new AOF leaves its files alone. It returns the
// FileName under which the AOF can be loaded from now on, or "" if there is no manifest.
func SetAOFAside(place Place) (fileName string, err error) {
	names, err := place.FS.List(place.folder())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if !slices.Contains(names, place.FileName+manifestSuffix) {
		return "", nil
	}
	lock, err := place.FS.Lock(place.folder()) // another server may be using it
	if err != nil {
		return "", err
	}
	defer lock.Close()
	fileName = place.FileName + unloadedSuffix
	for i := 2; slices.Contains(names, fileName+manifestSuffix); i++ {
		fileName = fmt.Sprint(place.FileName, unloadedSuffix, ".", i)
	}
	if err := place.FS.Rename(place.manifestPath(), place.path(fileName+manifestSuffix)); err != nil {
		return "", err
	}
	return fileName, place.FS.SyncDir(place.folder())
}
