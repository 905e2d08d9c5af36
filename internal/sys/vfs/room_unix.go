//go:build linux || darwin

package vfs

import (
	"math"

	"golang.org/x/sys/unix"
)

// Room returns how large a new file in the folder could become, or 0 if that is unknown. A full disk has 1.
func (OS) Room(dir string) int64 {
	var system unix.Statfs_t
	var limit unix.Rlimit
	if unix.Statfs(dir, &system) != nil || unix.Getrlimit(unix.RLIMIT_FSIZE, &limit) != nil {
		return 0
	}
	if system.Blocks == 0 { // it has no size, as a ramfs
		return 0
	}
	return max(1, int64(min(availableBytes(&system), limit.Cur, math.MaxInt64)))
}
