package vfs

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
)

// TempPrefix begins the names of files that are to replace others. Files with such names are useless after a crash.
const TempPrefix = "temp-"

// A Replacement is a file being written that will replace another. Until Finish puts it in place, the path refers to the old
// file, which stays intact, or to none.
type Replacement struct {
	File
	fsys       FS
	temp, path string
	lock       io.Closer // on the folder, until Finish or Abort; may be nil
}

// NewReplacement begins a replacement. There can be only one at a time for a path.
func NewReplacement(fsys FS, path string) (*Replacement, error) {
	return newReplacement(fsys, path, tempPath(path))
}

func tempPath(path string) string {
	return filepath.Join(filepath.Dir(path), TempPrefix+filepath.Base(path))
}

func newReplacement(fsys FS, path, temp string) (*Replacement, error) {
	file, err := fsys.Create(temp)
	if err != nil {
		return nil, err
	}
	return &Replacement{File: file, fsys: fsys, temp: temp, path: path}, nil
}

// Finish puts the file in place. If it returns without an error, the file is on disk under its name; after an error, either the
// old one or the new one is there, and intact.
func (r *Replacement) Finish() error {
	defer r.unlock()
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.Rename(); err != nil {
		return err
	}
	return r.fsys.SyncDir(filepath.Dir(r.path))
}

// prepare is the first step of Finish: it syncs and closes the file. An error ends the replacement.
func (r *Replacement) prepare() error {
	return r.removeAfter(errors.Join(r.Sync(), r.Close()))
}

// Rename puts a prepared file in place without a sync. Until the folder is synced, a power cut may
// bring the old file back.
func (r *Replacement) Rename() error { return r.removeAfter(r.fsys.Rename(r.temp, r.path)) }

func (r *Replacement) removeAfter(err error) error {
	if err == nil {
		return nil
	}
	return errors.Join(err, r.fsys.Remove(r.temp))
}

// Abort discards the replacement.
func (r *Replacement) Abort() {
	_ = r.Close()
	_ = r.fsys.Remove(r.temp) // if it remains, the next replacement empties it
	r.unlock()
}

func (r *Replacement) unlock() {
	if r.lock != nil {
		_ = r.lock.Close()
	}
}

// Replace writes content to a file, which it replaces or creates.
func Replace(fsys FS, path string, content []byte) error {
	return replace(NewReplacement, fsys, path, writing(content))
}

// Prepare is Replace up to the rename. The caller must call Rename or Abort on the result.
func Prepare(fsys FS, path string, content []byte) (*Replacement, error) {
	r, err := written(NewReplacement, fsys, path, writing(content))
	if err != nil {
		return nil, err
	}
	if err := r.prepare(); err != nil {
		return nil, err
	}
	return r, nil
}

func writing(content []byte) func(File) error {
	return func(file File) error {
		_, err := file.Write(content)
		return err
	}
}

// ReplaceAs is Replace for a file with the given permissions, which several servers may share.
func ReplaceAs(fsys FS, path string, content []byte, mode fs.FileMode) error {
	return replace(newSharedReplacement, fsys, path, func(file File) error {
		if _, err := file.Write(content); err != nil {
			return err
		}
		return file.Chmod(mode)
	})
}

// Copy is Replace with the content of a reader.
func Copy(fsys FS, path string, source io.Reader) error {
	return replace(NewReplacement, fsys, path, func(file File) error {
		_, err := io.Copy(file, source)
		return err
	})
}

type beginFunc func(fsys FS, path string) (*Replacement, error)

func replace(begin beginFunc, fsys FS, path string, write func(File) error) error {
	r, err := written(begin, fsys, path, write)
	if err != nil {
		return err
	}
	return r.Finish()
}

// written returns a replacement with its content, and leaves no file after an error.
func written(begin beginFunc, fsys FS, path string, write func(File) error) (*Replacement, error) {
	r, err := begin(fsys, path)
	if err != nil {
		return nil, err
	}
	if err := write(r); err != nil {
		r.Abort()
		return nil, err
	}
	return r, nil
}
