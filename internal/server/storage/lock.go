package storage

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file keeps two servers from overwriting each other's files. A server that saves has its dir
// locked for as long as it runs. One that saves nothing locks it only while it takes a snapshot on request.
// The lock reaches other machines too, and covers the AOF's folder and a cluster's files.

// A server replaces a lock file that somebody has removed so soon, while it has work and while it rests.
const renewLockEvery, restingRenewLockEvery = time.Second, 10 * time.Second

// dirLocks lets several parts of one server share the lock on a directory.
type dirLocks struct {
	mu   sync.Mutex
	held map[string]*dirLock
}

type dirLock struct {
	vfs.Claim
	users int
}

// acquire fails only if another process has the lock. A directory that cannot be locked at all may still
// take files, and if it does not, the write says why.
func (d *dirLocks) acquire(disk vfs.FS, dir string) (release func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lock := d.held[dir]
	if lock == nil {
		locked, err := vfs.ClaimDir(disk, dir)
		if errors.Is(err, vfs.ErrLocked) {
			return nil, errDirInUse(dir)
		}
		if err != nil {
			return func() {}, nil
		}
		lock = &dirLock{Claim: locked}
		d.held[dir] = lock
	} else if lock.Renew() != nil {
		return nil, errDirInUse(dir)
	}
	lock.users++
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if lock.users--; lock.users == 0 {
			delete(d.held, dir)
			_ = lock.Close()
		}
	}, nil
}

// renew fails if another process has taken over a directory.
func (d *dirLocks) renew() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for dir, lock := range d.held {
		if lock.Renew() != nil {
			return errDirInUse(dir)
		}
	}
	return nil
}

// KeepLock replaces a lock file that is gone, until the loops have ended.
func (s *Store) KeepLock() {
	var last error
	for s.StandBy(renewLockEvery, restingRenewLockEvery) {
		err := s.dirs.renew()
		if err != nil && last == nil {
			s.Log.Warning("WARNING: this server has lost its lock on %s, and %v", vfs.LockFileName, err)
		}
		last = err
	}
}

func errDirInUse(dir string) error {
	return fmt.Errorf("another server keeps its data in %s. Give each server its own directory with --dir", dir)
}

// LockDir locks the directory that c saves in, if it saves anything, and gives up the earlier one. Calls
// of LockDir and UnlockDir must not overlap.
func (s *Store) LockDir(c *config.Config) error {
	if !c.Saves() {
		s.UnlockDir()
		return nil
	}
	release, err := s.dirs.acquire(s.Disk, c.Dir)
	if err != nil {
		return err
	}
	s.UnlockDir()
	s.releaseDir = release
	return nil
}

// UnlockDir lets another server have the directory.
func (s *Store) UnlockDir() {
	if s.releaseDir != nil {
		s.releaseDir()
		s.releaseDir = nil
	}
}
