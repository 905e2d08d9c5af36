package vfs

import "golang.org/x/sys/unix"

// availableBytes returns the free space that a user other than root may fill. Linux counts blocks in
// units of Frsize. Bsize is the best size of a transfer, which FUSE file systems may set far higher.
func availableBytes(system *unix.Statfs_t) uint64 { return system.Bavail * uint64(system.Frsize) }
