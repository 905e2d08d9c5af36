package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/slab"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file derives the default of maxmemory and the bounds of clients and scripts from the
// machine's memory, or from the container's memory limit, which can change while the server runs.

const (
	// limitEvery is how often a busy server reads its limit. A flood adds a few MB in that time.
	limitEvery = 200 * time.Millisecond
	// restingLimitEvery is the same for a server without work. Its first request ends the wait.
	restingLimitEvery = 10 * time.Second
)

// boundMemory sets the default of maxmemory, and the bounds for scripts and clients.
func (s *Server) boundMemory(c *Config, limit cgroup.MemoryLimit) {
	filesInMemory := process.HasFilesInMemory(s.machine.memory, c)
	if process.DefaultMaxMemory(c, limit.Bytes, filesInMemory) {
		owner := "machine"
		if limit.OfGroup {
			owner = "container"
		}
		reason := ""
		if filesInMemory {
			reason = " Most of the rest is for the files in " + c.Dir + `, which is in memory. With --dir on a disk, or with --save "", more keys fit.`
		}
		s.log.Notice("maxmemory is not configured, so it is %d bytes of the %s's %d.%s", c.MaxMemoryBytes, owner, limit.Bytes, reason)
	}
	if 0 < c.MaxMemoryBytes && c.MaxMemoryBytes < 1<<20 {
		s.log.Warning("WARNING: You specified a maxmemory value that is less than 1MB (current value is %d bytes). Are you sure this is "+
			"what you really want?", c.MaxMemoryBytes)
	}
	if limit.OfGroup && c.MaxMemoryBytes >= limit.Bytes {
		s.log.Warning("maxmemory is %d bytes, but the container has only %d, so the kernel may kill the server. Lower maxmemory.",
			c.MaxMemoryBytes, limit.Bytes)
	}
	bounds := process.BoundsUnder(limit, filesInMemory, c)
	s.bounds.Store(&bounds)
	s.scripts.SetLimits(bounds.Scripts)
	s.handshakes.SetMaxBytes(bounds.Handshakes)
	s.standalone.relay.SetMaxBytes(bounds.Relay)
}

// followMemoryLimit applies each change of the limit, and of whether the files count against it, until the loops have ended.
func (s *Server) followMemoryLimit() {
	var seen *Config // only CONFIG SET moves the files, so the disk is not asked each time
	for s.standBy(limitEvery, restingLimitEvery) {
		c, bounds := s.config(), s.bounds.Load()
		haveFilesMoved := c != seen && process.HasFilesInMemory(s.machine.memory, c) != bounds.FilesInMemory
		if limit := s.machine.memory.Limit(); limit != bounds.Limit || haveFilesMoved {
			s.applyMemoryLimit(limit)
		}
		seen = c
	}
}

// applyMemoryLimit gives the server the settings that a start under the limit would give it.
func (s *Server) applyMemoryLimit(limit cgroup.MemoryLimit) {
	s.setting.Lock()
	defer s.setting.Unlock()
	if before := s.bounds.Load().Limit; limit != before {
		s.log.Notice("The memory limit has changed: %d bytes instead of %d", limit.Bytes, before.Bytes)
	}
	next := process.WithoutDefaultMaxMemory(s.config()).Clone()
	s.boundMemory(next, limit)
	s.settings.Store(next)
	if s.maxmemory.IsOverLimit() {
		s.maxmemory.EndWarmUp()
	}
	s.fitHeap()
	s.tell(func(*loop) {}) // wakes resting loops, which may have to evict now
}

// applyMaxMemory warns, in Redis's words, if the server already uses more than the new maxmemory. Eviction then begins at once.
func (s *Server) applyMaxMemory(next *Config) error {
	s.maxmemory.ResetWarmUp()
	if used := s.maxmemory.UsedBytes(); 0 < next.MaxMemoryBytes && next.MaxMemoryBytes < used {
		s.maxmemory.EndWarmUp()
		s.log.Warning("WARNING: the new maxmemory value set via CONFIG SET (%d) is smaller than the current memory usage (%d). This will "+
			"result in key eviction and/or the inability to accept new write commands depending on the maxmemory-policy.", next.MaxMemoryBytes, used)
	}
	return nil
}

// boundDisk returns the machine's disk, whose room respects the memory limit if dir is in memory.
func (s *Server) boundDisk() vfs.FS {
	return process.BoundDisk(s.machine.disk, process.DiskOptions{
		Config: s.config, Bounds: s.bounds.Load, UsedBytes: func() int64 { return s.maxmemory.UsedBytes() },
	})
}

// fitHeap tells the Go runtime how much memory it may use.
func (s *Server) fitHeap() {
	indexes, directories := s.maxmemory.HeapBytes()
	s.memory.FitHeap(s.bounds.Load().Allowed, slab.InUse(), s.clientMemory()+s.standalone.relay.Stats().MemoryBytes, indexes+directories)
}

// checkRoom returns a process.FullError if loading more keys would get the server killed.
func (s *Server) checkRoom() error {
	limit, sockets := s.bounds.Load().Limit.Bytes, s.sockets.Bytes()
	if int64(process.AllocatedBytes())+sockets < limit/4 {
		return nil // asking the kernel would slow down the load
	}
	return s.memory.CheckRoom(s.machine.memory, limit, sockets)
}
