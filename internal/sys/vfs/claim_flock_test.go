//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func replaceFlock(t *testing.T, flock func(fd, how int) error) {
	systemFlock = flock
	t.Cleanup(func() { systemFlock = syscall.Flock })
}

// asOnNetwork makes each claim one of another machine: a folder's lock does not reach the others, and
// an exclusive lock needs a file that is open for writing. A conflict is the given error.
func asOnNetwork(t *testing.T, conflict error) {
	replaceFlock(t, func(fd, how int) error {
		var status unix.Stat_t
		must(t, unix.Fstat(fd, &status))
		if status.Mode&unix.S_IFMT == unix.S_IFDIR {
			return nil
		}
		if flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); how&unix.LOCK_EX != 0 && flags&unix.O_ACCMODE == unix.O_RDONLY {
			return syscall.EBADF
		}
		if syscall.Flock(fd, how) != nil {
			return conflict
		}
		return nil
	})
}

// guardOpening calls guard before a lock file is opened, which fails with its error.
func guardOpening(t *testing.T, guard func(path string, flag int) error) {
	usual := openLockFile
	openLockFile = func(path string, flag int) (*os.File, error) {
		if err := guard(path, flag); err != nil {
			return nil, err
		}
		return usual(path, flag)
	}
	t.Cleanup(func() { openLockFile = usual })
}

func claim(t *testing.T, dir string) Claim {
	t.Helper()
	c, err := ClaimDir(OS{}, dir)
	must(t, err)
	return c
}

func expectTaken(t *testing.T, dir string) {
	t.Helper()
	if _, err := ClaimDir(OS{}, dir); !errors.Is(err, ErrLocked) {
		t.Error("a second claim:", err)
	}
}

func TestClaimReachesOtherMachines(t *testing.T) {
	for _, conflict := range []error{syscall.EWOULDBLOCK, syscall.EACCES} { // NFS and SMB
		asOnNetwork(t, conflict)
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, LockFileName), nil, 0o644)) // as after a crash
		for range 2 {
			c := claim(t, dir)
			expectTaken(t, dir)
			expectTaken(t, dir)
			must(t, c.Close())
			expectUnlockedWith(t, dir)
		}
	}
}

// TestClaimAndLockExcludeEachOther: release 1.1.0 has only Lock.
func TestClaimAndLockExcludeEachOther(t *testing.T) {
	dir := t.TempDir()
	lock, err := OS{}.Lock(dir)
	must(t, err)
	expectTaken(t, dir)
	must(t, lock.Close())
	expectUnlockedWith(t, dir)
	defer claim(t, dir).Close()
	if _, err := (OS{}).Lock(dir); !errors.Is(err, ErrLocked) {
		t.Error(err)
	}
}

func TestRemovedLockFile(t *testing.T) {
	dir := t.TempDir()
	remove := func() { must(t, os.Remove(filepath.Join(dir, LockFileName))) }
	first := claim(t, dir)
	remove()
	expectTaken(t, dir)
	asOnNetwork(t, syscall.EWOULDBLOCK)
	must(t, first.Renew())
	expectTaken(t, dir)

	remove()
	defer claim(t, dir).Close()
	if err := first.Renew(); !errors.Is(err, ErrLocked) {
		t.Error("after another machine was quicker:", err)
	}
	must(t, first.Close())
	expectTaken(t, dir)
}

// TestLockFileRemovedBeforeItIsLocked: the last holder ends between the next one's open and flock.
func TestLockFileRemovedBeforeItIsLocked(t *testing.T) {
	dir := t.TempDir()
	asOnNetwork(t, syscall.EWOULDBLOCK)
	last, usual := claim(t, dir), openLockFile
	openLockFile = func(path string, flag int) (*os.File, error) {
		openLockFile = usual
		defer last.Close()
		return usual(path, flag)
	}
	defer claim(t, dir).Close()
	expectTaken(t, dir)
}

func TestLockFileOfAnotherUser(t *testing.T) {
	asOnNetwork(t, syscall.EWOULDBLOCK)
	defer syscall.Umask(syscall.Umask(0o077))
	dir := t.TempDir()
	path := filepath.Join(dir, LockFileName)
	other := claim(t, dir)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o644 {
		t.Fatal(info, err)
	}
	isForeign, isReadable := true, true
	guardOpening(t, func(path string, flag int) error {
		if _, err := os.Stat(path); err != nil {
			isForeign = false
		}
		if isForeign && (flag != os.O_RDONLY || !isReadable) {
			return fs.ErrPermission
		}
		return nil
	})
	expectTaken(t, dir)
	must(t, other.Close())
	for _, isReadable = range []bool{true, false} {
		must(t, os.WriteFile(path, nil, 0o644))
		isForeign = true
		c := claim(t, dir)
		expectTaken(t, dir)
		must(t, c.Close())
	}
}

func TestClaimOfReadOnlyFolder(t *testing.T) {
	dir, refusal := t.TempDir(), error(syscall.EROFS)
	guardOpening(t, func(string, int) error { return refusal })
	c := claim(t, dir)
	defer c.Close()
	expectTaken(t, dir)
	refusal = nil
	asOnNetwork(t, syscall.EWOULDBLOCK)
	must(t, c.Renew())
	expectTaken(t, dir)
}

func TestFileSystemWithoutLocks(t *testing.T) {
	for _, refusal := range []error{syscall.ENOLCK, syscall.ENOSYS, syscall.ENOTSUP, syscall.EACCES} {
		replaceFlock(t, func(int, int) error { return refusal })
		dir := t.TempDir()
		must(t, claim(t, dir).Close())
		expectUnlockedWith(t, dir)
	}
}

func TestIsUnsupported(t *testing.T) {
	for number, want := range map[syscall.Errno]bool{
		syscall.EINVAL: true, syscall.ENOTSUP: true, syscall.ENOSYS: true, syscall.EIO: false, syscall.ENOSPC: false,
	} {
		if isUnsupported(&fs.PathError{Op: "sync", Err: number}) != want {
			t.Error(number)
		}
	}
}
