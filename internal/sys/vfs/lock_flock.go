//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// systemFlock is replaced by tests, which have no network file system.
var systemFlock = syscall.Flock

// flock does not wait for a lock that somebody else has.
func flock(file *os.File, how int) error {
	for {
		if err := systemFlock(int(file.Fd()), how|syscall.LOCK_NB); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// Lock locks a folder against this machine's processes, until Close or the end of the process, however
// that comes. It leaves nothing in the folder. If the file system has no locks, it succeeds without one.
func (OS) Lock(dir string) (io.Closer, error) {
	lock, err := lockFolder(dir)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

func lockFolder(dir string) (folderLock, error) {
	file, err := os.Open(dir)
	if err != nil {
		return folderLock{}, ExplainError(err)
	}
	refusal := flock(file, syscall.LOCK_EX)
	if errors.Is(refusal, syscall.EWOULDBLOCK) {
		return folderLock{}, errors.Join(errLocked(dir), file.Close())
	}
	return folderLock{file, refusal}, nil
}

func errLocked(path string) error { return &os.PathError{Op: "lock", Path: path, Err: ErrLocked} }

type folderLock struct {
	file    *os.File
	refusal error // why the system has granted no lock; nil: it has
}

func (l folderLock) sync() error { return syncFolder(l.file) }

// Close gives up the lock.
func (l folderLock) Close() error { return unlockAndClose(l.file) }

// unlockAndClose unlocks first, because a child that the program has just forked shares the open file.
func unlockAndClose(file *os.File) error {
	_ = flock(file, syscall.LOCK_UN) // fails where there are no locks
	return file.Close()
}
