package vfs

import "golang.org/x/sys/unix"

// InMemory reports whether a folder's file system keeps its files in memory, and how much all files on it
// take. A ramfs, or a tmpfs without a size, always says 0.
func InMemory(dir string) (usedBytes int64, ok bool) {
	var system unix.Statfs_t
	if unix.Statfs(dir, &system) != nil {
		return 0, false
	}
	kind := uint32(system.Type) // signed on some processors
	return int64(system.Blocks-system.Bfree) * int64(system.Frsize), kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}
