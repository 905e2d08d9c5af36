//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const (
	// lockFilePermissions let a server that runs as another user find out whether the file is locked.
	lockFilePermissions = 0o644
	// lockFileTries bounds the attempts at a lock file that others keep creating and removing.
	lockFileTries = 5
)

// openLockFile is replaced by tests, which may run as root.
var openLockFile = func(path string, flag int) (*os.File, error) {
	return os.OpenFile(path, flag|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, lockFilePermissions)
}

// A fileClaim locks the folder itself too, since no removal undoes that lock and a read-only folder takes it.
type fileClaim struct {
	folder folderLock
	path   string
	file   *os.File // locked; nil: there is no such file
}

func (OS) claim(dir string) (Claim, error) {
	folder, err := lockFolder(dir)
	if err != nil {
		return nil, err
	}
	c := &fileClaim{folder: folder, path: filepath.Join(dir, LockFileName)}
	if err := c.Renew(); err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return c, nil
}

func (c *fileClaim) Renew() error {
	for range lockFileTries {
		// The last holder may have removed the file between our opening and locking it, so each try is checked.
		if c.file != nil && !c.hasLost(c.file) {
			return nil
		}
		c.dropFile()
		switch err := c.lockFile(); {
		case errors.Is(err, ErrLocked):
			return err
		case err != nil && !errors.Is(err, fs.ErrExist):
			return nil
		}
	}
	return nil
}

// hasLost reports whether the path is known to refer to another file, or to none. A disk that does not
// answer is no reason to give up a lock.
func (c *fileClaim) hasLost(file *os.File) bool {
	own, ownErr := file.Stat()
	named, namedErr := os.Lstat(c.path)
	if err := errors.Join(ownErr, namedErr); err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE)
	}
	return !os.SameFile(own, named)
}

// lockFile makes one attempt. After nil or fs.ErrExist, another may get further.
func (c *fileClaim) lockFile() error {
	file, err := openLockFile(c.path, os.O_RDWR) // NFS grants an exclusive lock only to a writer
	switch {
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return c.removeForeign()
	case errors.Is(err, fs.ErrNotExist):
		if file, err = openLockFile(c.path, os.O_RDWR|os.O_CREATE|os.O_EXCL); err == nil {
			_ = file.Chmod(lockFilePermissions) // whatever the umask; some file systems have no permissions
		}
	}
	if err != nil {
		return err
	}
	if c.isTaken(file, syscall.LOCK_EX) {
		return errors.Join(errLocked(c.path), file.Close())
	}
	c.file = file // also where there are no locks, so that Close removes it
	return nil
}

// removeForeign removes a lock file that this user cannot write, unless it is in use. No server's own
// file is unreadable.
func (c *fileClaim) removeForeign() error {
	if file, err := openLockFile(c.path, os.O_RDONLY); err == nil {
		defer file.Close()
		if c.isTaken(file, syscall.LOCK_SH) {
			return errLocked(c.path)
		}
		if c.hasLost(file) {
			return nil
		}
	}
	return os.Remove(c.path)
}

// isTaken asks for a lock, and reports whether another process is in the way.
func (c *fileClaim) isTaken(file *os.File, how int) bool {
	err := flock(file, how)
	// SMB says EACCES for that. So does a security module that forbids locks, but for the folder too.
	return errors.Is(err, syscall.EWOULDBLOCK) || (errors.Is(err, syscall.EACCES) && !errors.Is(c.folder.refusal, syscall.EACCES))
}

func (c *fileClaim) dropFile() {
	if c.file != nil {
		_ = unlockAndClose(c.file) // it has no content to lose
		c.file = nil
	}
}

// Close removes the file while it still has the lock, so that it never removes the next holder's.
func (c *fileClaim) Close() error {
	if c.file != nil && !c.hasLost(c.file) {
		_ = os.Remove(c.path) // one that remains is harmless
	}
	c.dropFile()
	return c.folder.Close()
}
