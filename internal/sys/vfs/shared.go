package vfs

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"
)

// privateInfix stands between the usual temporary name and the random part of a private one.
const privateInfix = ".private-"

// newSharedReplacement is NewReplacement for a file that another process may replace at the same time.
// The path then gets the whole content of whichever finishes last, as far as Lock reaches that process.
//
// Whoever has the folder's lock uses the usual temporary name, and others use private ones. Nobody waits.
func newSharedReplacement(fsys FS, path string) (*Replacement, error) {
	temp := tempPath(path)
	lock, err := fsys.Lock(filepath.Dir(path))
	if errors.Is(err, ErrLocked) {
		return newReplacement(fsys, path, temp+privateInfix+rand.Text())
	}
	if err != nil { // a file system without locks can still take the file
		return NewReplacement(fsys, path)
	}
	removePrivate(fsys, temp)
	r, err := NewReplacement(fsys, path)
	if err != nil {
		_ = lock.Close()
		return nil, err
	}
	r.lock = lock
	return r, nil
}

// removePrivate removes the private files that crashes have left. If one is still being written, its
// replacement fails, and the caller's later one takes its place.
func removePrivate(fsys FS, temp string) {
	dir := filepath.Dir(temp)
	names, _ := fsys.List(dir) // the next replacement tries again
	for _, name := range names {
		if strings.HasPrefix(name, filepath.Base(temp)+privateInfix) {
			_ = fsys.Remove(filepath.Join(dir, name))
		}
	}
}
