package cgroup

import (
	"io/fs"
	"math"
	"strconv"
	"strings"
)

// A Headroom is what is left under a control group's memory limit at one moment. The zero value
// stands for no limit.
type Headroom struct {
	LimitBytes int64
	// FreeBytes includes the caches that the kernel drops before it kills a process.
	FreeBytes int64
	// IsShared is false only if this process is known to be the only one in the group.
	IsShared bool
}

// The reserve is for what a group's processes take between two readings of its headroom.
const (
	reserveShare    = 32 // of the limit
	minReserveBytes = 2 << 20
	maxReserveBytes = 16 << 20
)

// SpareBytes returns how much more this process may take, which is the free memory less a reserve.
// It is negative once the reserve is in use.
func (h Headroom) SpareBytes() int64 {
	if h.LimitBytes == 0 {
		return math.MaxInt64
	}
	return h.FreeBytes - min(max(h.LimitBytes/reserveShare, minReserveBytes), maxReserveBytes)
}

// ReadHeadroom returns the least headroom of the process's group and the groups around it. root is
// the root of the file system. A usage that can't be read counts as 0.
func ReadHeadroom(root fs.FS) (tightest Headroom) {
	reader := func(limitFiles []string, usageFile string, caches ...string) limit {
		return func(root fs.FS, folder string) float64 {
			own, stat := math.Inf(1), read(root, folder+"/memory.stat")
			for _, file := range limitFiles {
				own = min(own, bytesOf(read(root, folder+"/"+file)))
			}
			allowed := min(own, bytesOf(statField(stat, inheritedLimit)))
			if math.IsInf(allowed, 1) {
				return allowed
			}
			used, _ := strconv.ParseInt(read(root, folder+"/"+usageFile), 10, 64)
			h := Headroom{
				LimitBytes: int64(allowed),
				FreeBytes:  int64(allowed) - max(used-sumOfStats(stat, caches), 0),
				IsShared:   allowed < own || len(strings.Fields(read(root, folder+"/cgroup.procs"))) != 1,
			}
			if tightest.LimitBytes == 0 || h.FreeBytes < tightest.FreeBytes {
				tightest = h
			}
			return allowed
		}
	}
	// Unlike "file" and "cache", these figures leave out tmpfs, which the kernel cannot drop.
	least(root, "memory",
		reader([]string{"memory.limit_in_bytes"}, "memory.usage_in_bytes", "total_active_file", "total_inactive_file"),
		reader(limitFiles2, "memory.current", "active_file", "inactive_file", "slab_reclaimable"))
	return tightest
}

// sumOfStats adds up the named figures of a group's memory.stat.
func sumOfStats(stat string, names []string) (sum int64) {
	for _, name := range names {
		bytes, _ := strconv.ParseInt(statField(stat, name), 10, 64)
		sum += bytes
	}
	return sum
}
