//go:build unix

package testenv

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// LinkArguments returns the arguments with which the go command writes a program to a path. Main is a
// package or files, after any build flags. Unlike go build, go run keeps what it links in the build
// cache, so other packages and later runs only copy it.
func LinkArguments(path string, main ...string) []string {
	return slices.Concat([]string{"run", "-exec", "cp"}, main, []string{path})
}

// lockFolder waits until no other process has locked the folder. The lock only saves work, so a file
// system without locks goes without.
func lockFolder(path string) (unlock func()) {
	folder, err := os.Open(path)
	if err != nil {
		return func() {}
	}
	_ = unix.Flock(int(folder.Fd()), unix.LOCK_EX)
	return func() { folder.Close() }
}
