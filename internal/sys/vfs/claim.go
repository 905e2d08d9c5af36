package vfs

import "io"

// LockFileName is the empty file that a claimed folder has. Only the lock on it means something, so one
// that a crash has left is harmless.
const LockFileName = "cellserver.lock"

// A Claim keeps other processes out of a folder until Close. It is for one goroutine at a time.
type Claim interface {
	io.Closer
	// Renew locks a new lock file if the old one is gone, or if the folder has not taken one so far. It
	// fails only with ErrLocked, if another process was quicker.
	Renew() error
}

// ClaimDir is Lock that also reaches the other machines of a network file system. Linux tells those only
// of locks on regular files, so it locks a file in the folder too, which Close removes. A folder that
// takes no such file has only the lock of Lock.
func ClaimDir(fsys FS, dir string) (Claim, error) {
	if system, ok := fsys.(interface{ claim(string) (Claim, error) }); ok {
		return system.claim(dir)
	}
	lock, err := fsys.Lock(dir)
	if err != nil {
		return nil, err
	}
	return localClaim{lock}, nil
}

type localClaim struct{ io.Closer }

func (localClaim) Renew() error { return nil }
