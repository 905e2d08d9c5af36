package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// OS is the operating system's file system.
type OS struct{}

// ExplainError may wrap the error, or nil, with which OS has opened or created a file or folder. A
// program that knows a remedy sets it before it uses OS, so that every failed load or save names it.
var ExplainError = func(err error) error { return err }

// filePermissions and dirPermissions are those of Redis's files, which other users may not read.
const (
	filePermissions = 0o600
	dirPermissions  = 0o700
)

type osFile struct {
	*os.File
	writeback *writeback
}

// Write appends to the file.
func (f osFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.writeback.wrote(f.File, n)
	return n, err
}

// Seek sets where the next Write goes.
func (f osFile) Seek(offset int64, whence int) (int64, error) {
	position, err := f.File.Seek(offset, whence)
	if err == nil {
		f.writeback.moveTo(position)
	}
	return position, err
}

// Size returns the file's length in bytes.
func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Chmod sets the file's permissions. Windows has none of this kind.
func (f osFile) Chmod(mode fs.FileMode) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	return f.File.Chmod(mode)
}

// Status returns the file's length in bytes and whether it has a name.
func (f osFile) Status() (size int64, named bool, err error) {
	if size, named, ok := quickStatus(f.File); ok {
		return size, named, nil
	}
	info, err := f.Stat()
	if err != nil {
		return 0, false, err
	}
	return info.Size(), hasName(info), nil
}

// Truncate cuts the file and continues writing there. The system would leave the position where it was, and fill the gap with
// zeros.
func (f osFile) Truncate(size int64) error {
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	_, err := f.Seek(size, io.SeekStart)
	return err
}

func open(name string, flag int) (File, error) {
	file, err := os.OpenFile(name, flag, filePermissions)
	if err != nil {
		return nil, ExplainError(err)
	}
	return osFile{file, &writeback{}}, nil
}

// Create opens a file for writing, and creates or empties it.
func (OS) Create(name string) (File, error) { return open(name, forWriting()|os.O_CREATE|os.O_TRUNC) }

// forWriting returns the flags of a file that is written. If another program cuts one with O_APPEND, it stays
// too short, so Status shows that at any later time. Windows can't truncate such a file.
func forWriting() int {
	if runtime.GOOS == "windows" {
		return os.O_WRONLY
	}
	return os.O_WRONLY | os.O_APPEND
}

// Append opens an existing file for writing at its end.
func (OS) Append(name string) (File, error) {
	file, err := open(name, forWriting())
	if err != nil {
		return nil, err
	}
	if _, err := file.(osFile).Seek(0, io.SeekEnd); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// Open opens a file for reading.
func (OS) Open(name string) (File, error) { return open(name, os.O_RDONLY) }

// Rename gives a file another name and replaces the file that had it.
func (OS) Rename(oldName, newName string) error { return os.Rename(oldName, newName) }

// Link gives a file a second name, which must be free, in the same folder.
func (OS) Link(name, second string) error { return os.Link(name, second) }

// Remove removes a file's name.
func (OS) Remove(name string) error { return os.Remove(name) }

// Names reports whether the name refers to a file that OS has opened.
func (OS) Names(name string, file File) (bool, error) {
	own, err := file.(osFile).Stat()
	if err != nil {
		return false, err
	}
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(own, info), err
}

// MakeDir creates a folder unless it exists; its parent must exist.
func (OS) MakeDir(name string) error {
	err := os.Mkdir(name, dirPermissions)
	if info, statErr := os.Stat(name); errors.Is(err, fs.ErrExist) && statErr == nil && info.IsDir() {
		return nil
	}
	return ExplainError(err)
}

// List returns the names of a folder's entries, without their path, in order.
func (OS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, ExplainError(err)
	}
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	return names, nil
}

// SyncDir waits until the names in a folder are on disk. Windows has no such call, so there its journal has to suffice.
func (OS) SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncFolder(file), file.Close())
}

// syncFolder succeeds on a file system that has no such call: its names are as safe as they can be.
func syncFolder(folder *os.File) error {
	if err := folder.Sync(); !isUnsupported(err) {
		return err
	}
	return nil
}

// isUnsupported knows the ways in which network file systems and FUSE say that they cannot sync a folder.
func isUnsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EBADF)
}
