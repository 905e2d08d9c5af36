package vfs

import (
	"errors"
	"io"
	"io/fs"
)

// ErrLocked is Lock's error for a folder that another process has locked.
var ErrLocked = errors.New("another process uses it")

// FS is a file system. Names are paths in the system's form. Errors about missing files satisfy errors.Is(err, fs.ErrNotExist).
type FS interface {
	// Create opens a file for writing, and creates or empties it.
	Create(name string) (File, error)
	// Append opens an existing file for writing at its end.
	Append(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// Rename gives a file another name and replaces the file that had it.
	Rename(oldName, newName string) error
	// Link gives a file a second name, which must be free, in the same folder: fs.ErrExist if it is not.
	Link(name, second string) error
	// Remove removes a file's name.
	Remove(name string) error
	// Names reports whether the name refers to a file that FS has opened.
	Names(name string, file File) (bool, error)
	// MakeDir creates a folder unless it exists; its parent must exist.
	MakeDir(name string) error
	// List returns the names of a folder's entries, without their path, in order.
	List(dir string) ([]string, error)
	// Lock locks a folder for the caller until Close; ErrLocked if another process already has. It binds only programs that
	// ask, and only on this machine: see ClaimDir.
	Lock(dir string) (io.Closer, error)
	// SyncDir waits until the names in a folder are on disk.
	SyncDir(dir string) error
}

// File is an open file.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.Closer
	// Sync waits until the content is on disk. If it fails, everything written since the last success may be lost for good.
	Sync() error
	// Truncate cuts the file to size bytes, where the next Write continues. The change is on disk after Sync.
	Truncate(size int64) error
	// Chmod sets the file's permissions, if the system has them.
	Chmod(mode fs.FileMode) error
	// Size returns the file's length in bytes.
	Size() (int64, error)
	// Status returns the length, and whether the file still has a name: without one, its content is lost when it is closed. A
	// system that can't tell reports that it has.
	Status() (size int64, named bool, err error)
}

// Room returns how large a new file in the folder could become, or 0 if fsys cannot tell. A full disk has 1.
func Room(fsys FS, dir string) int64 {
	if measured, ok := fsys.(interface{ Room(dir string) int64 }); ok {
		return measured.Room(dir)
	}
	return 0
}

// RemoveSlowly is Remove for a large file, whose removal at once would keep a core and the disk busy. Where
// nobody can notice, it frees the space in small steps, for as long as pause returns true before each.
func RemoveSlowly(fsys FS, name string, pause func() bool) error {
	if slow, ok := fsys.(slowRemover); ok && pause != nil {
		return slow.removeSlowly(name, pause)
	}
	return fsys.Remove(name)
}

type slowRemover interface {
	removeSlowly(name string, pause func() bool) error
}

// SyncLockedDir is SyncDir for a folder whose lock the caller has. It opens nothing, so it works even if
// the process has run out of file descriptors.
func SyncLockedDir(fsys FS, dir string, lock io.Closer) error {
	if open, ok := lock.(interface{ sync() error }); ok {
		return open.sync()
	}
	return fsys.SyncDir(dir)
}
