package process

import (
	"os"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file keeps the files in a directory on a tmpfs within what the process leaves of its memory limit.

// countEvery is how long a count of the files serves. In between, the file system tells how they have grown.
const countEvery = 100 * time.Millisecond

// DiskOptions tell a disk the server's present state. Any goroutine may call them.
type DiskOptions struct {
	Config    func() *config.Config
	Bounds    func() *MemoryBounds
	UsedBytes func() int64 // as maxmemory counts them
}

// BoundDisk returns the disk with a Room that respects the memory limit. Only the real disk can be in memory.
func BoundDisk(disk vfs.FS, options DiskOptions) vfs.FS {
	if system, ok := disk.(vfs.OS); ok {
		return &boundDisk{OS: system, options: options, volumeBytes: vfs.InMemory}
	}
	return disk
}

type boundDisk struct {
	vfs.OS
	options     DiskOptions
	volumeBytes func(dir string) (int64, bool) // vfs.InMemory, unless a test replaces it

	mu        sync.Mutex
	countedAt time.Time
	// otherBytes is what the file system then had beside our files. That may belong to other containers.
	otherBytes int64
}

// Room is the file system's room, but no more than the files may still take of the memory, once the
// process has all that maxmemory allows it. Since 0 means unknown, no room is 1.
func (d *boundDisk) Room(dir string) int64 {
	room, bounds := vfs.Room(d.OS, dir), d.options.Bounds()
	if !bounds.FilesInMemory || bounds.Limit.Bytes == 0 {
		return room
	}
	c := d.options.Config()
	// The keys exceed maxmemory if that is 0, on a replica, and after a load.
	left := max(1, bounds.Limit.Bytes-processBytesFor(max(c.MaxMemoryBytes, d.options.UsedBytes()))-d.fileBytes(c))
	if room == 0 {
		return left
	}
	return min(room, left)
}

// fileBytes returns the size of the files in the server's directory and in the AOF's.
func (d *boundDisk) fileBytes(c *config.Config) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	usedBytes, _ := d.volumeBytes(c.Dir)
	if time.Since(d.countedAt) >= countEvery {
		d.countedAt, d.otherBytes = time.Now(), usedBytes-bytesIn(c.Dir)-bytesIn(c.Path(c.AppendDirname))
	}
	return max(0, usedBytes-d.otherBytes)
}

func bytesIn(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir) // a missing folder takes nothing
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
	}
	return bytes
}
