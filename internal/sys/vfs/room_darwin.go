package vfs

import "golang.org/x/sys/unix"

// availableBytes returns the free space that a user other than root may fill. macOS counts blocks in
// units of Bsize, and has the size of a transfer in Iosize.
func availableBytes(system *unix.Statfs_t) uint64 { return system.Bavail * uint64(system.Bsize) }
