package process

import (
	"math"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
)

// This file fits maxmemory into the memory of the container, or else of the machine.

const (
	// containerPercent is the default of maxmemory, as a percentage of the container's or the machine's memory. The rest is for
	// memory that does not count.
	containerPercent = 75
	// logRoomBytes is how much less that is with a log, whose changes wait in memory until the disk has them; but it stays at half of the
	// container's limit at least.
	logRoomBytes = 16 << 20
	// leastRoomBytes is what the default leaves of a small container, again down to half of it. The
	// runtime and its garbage take up to 18 MB, and sockets need some too. With less than 8 MB for the
	// program's code, the kernel keeps dropping it, and the server all but stops.
	leastRoomBytes = 32 << 20
	// filesPerMaxMemory is how many times maxmemory the default leaves for files that are in memory. At worst there are
	// two snapshots and two bases, of up to 1.6 times the keys' memory each. The rest is for the AOF's increments.
	filesPerMaxMemory = 8
	// leastShareBesideFiles keeps that default above 0, which would mean no limit, in a tiny container.
	leastShareBesideFiles = 16
)

// HasFilesInMemory reports whether the server saves files that count against its memory limit.
func HasFilesInMemory(g Gauge, c *config.Config) bool { return c.Saves() && g.IsInMemory(c.Dir) }

// DefaultMaxMemory derives maxmemory from the memory of the container or the machine, unless the configuration sets it, and
// reports whether it did. Without it the kernel could kill the server. If limitBytes is 0, that memory is unknown.
func DefaultMaxMemory(c *config.Config, limitBytes int64, filesInMemory bool) bool {
	if isSet := c.Given("maxmemory") || c.MaxMemoryBytes > 0; isSet || limitBytes == 0 {
		return false
	}
	c.MaxMemoryBytes = maxMemoryWithin(limitBytes, c.AppendOnly, filesInMemory)
	return true
}

func maxMemoryWithin(containerBytes int64, appendOnly, filesInMemory bool) int64 {
	bytes := containerBytes / 100 * containerPercent
	if filesInMemory { // the most for which processBytesFor and the files fit
		byPercent := (bytes - logRoomBytes) / (100 + filesPerMaxMemory*containerPercent) * 100
		byLeastRoom := (containerBytes - leastRoomBytes) / (1 + filesPerMaxMemory)
		return max(containerBytes/leastShareBesideFiles, min(byPercent, byLeastRoom))
	}
	if appendOnly {
		bytes -= logRoomBytes
	}
	return max(containerBytes/2, min(bytes, containerBytes-leastRoomBytes))
}

// processBytesFor returns the memory that a process with this maxmemory needs.
func processBytesFor(maxMemoryBytes int64) int64 {
	maxMemoryBytes = min(maxMemoryBytes, math.MaxInt64/2) // against an overflow
	return max((maxMemoryBytes+logRoomBytes)/containerPercent*100, maxMemoryBytes+leastRoomBytes)
}

// WithoutDefaultMaxMemory undoes DefaultMaxMemory for CONFIG REWRITE. Written to the file, the default
// would no longer follow the memory of the container or the machine.
func WithoutDefaultMaxMemory(c *config.Config) *config.Config {
	if c.Given("maxmemory") {
		return c
	}
	c = c.Clone()
	c.MaxMemoryBytes = 0
	return c
}

// IsFull reports whether the process nears the limit of its container or machine, which
// applies even if maxmemory is higher or not set.
func IsFull(limit cgroup.MemoryLimit) bool {
	allowed := allowedMemory(limit)
	return allowed > 0 && int64(AllocatedBytes()) > allowed/100*containerPercent
}

const (
	// socketRecordBytes is the kernel's memory for a socket with empty buffers.
	socketRecordBytes = 4 << 10
	// leastSocketShare is the part of the limit that socket buffers may take however full the process is.
	leastSocketShare = 64
)

// SocketBudget returns how many bytes the kernel's buffers for so many sockets may take: half of what
// the process leaves of its limit. The other half is for what both may add before the next check.
func SocketBudget(g Gauge, limitBytes int64, sockets int) int64 {
	if limitBytes == 0 {
		return math.MaxInt64
	}
	free := limitBytes - thrashMarginBytes - g.HeldBytes() - int64(sockets)*socketRecordBytes
	return max(limitBytes/leastSocketShare, free/2)
}
