package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestAvailableBytes(t *testing.T) {
	const want = 1 << 30
	for name, system := range map[string]unix.Statfs_t{
		"ext4":                      {Bsize: 4 << 10, Frsize: 4 << 10, Bavail: 1 << 18, Bfree: 1 << 19},
		"ZFS":                       {Bsize: 128 << 10, Frsize: 128 << 10, Bavail: 1 << 13},
		"NFS":                       {Bsize: 1 << 20, Frsize: 1 << 20, Bavail: 1 << 10},
		"FUSE with large transfers": {Bsize: 1 << 20, Frsize: 4 << 10, Bavail: 1 << 18},
		"FUSE with small blocks":    {Bsize: 4 << 10, Frsize: 512, Bavail: 1 << 21},
	} {
		if got := availableBytes(&system); got != want {
			t.Errorf("%s has %d bytes available, want %d", name, got, want)
		}
	}
}
