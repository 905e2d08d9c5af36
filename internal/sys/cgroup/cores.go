package cgroup

import (
	"io/fs"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// Cores returns how many processors this process may keep busy now; 1.5 means one and half of another. It reads a few files.
func Cores() float64 { return min(float64(runtime.NumCPU()), quota(os.DirFS("/"))) }

// quota returns the lowest limit of the process's control groups, in processors, or infinity if there is none.
func quota(root fs.FS) float64 { return least(root, "cpu", limit1, limit2) }

// limit1 returns the limit of one group of version 1.
func limit1(root fs.FS, folder string) float64 {
	return processors(read(root, folder+"/cpu.cfs_quota_us"), read(root, folder+"/cpu.cfs_period_us"))
}

// limit2 returns the limit of one group of version 2.
func limit2(root fs.FS, folder string) float64 {
	quota, period, _ := strings.Cut(read(root, folder+"/cpu.max"), " ")
	return processors(quota, period)
}

// processors converts a quota per period, both in microseconds, to a number of processors. Anything but a positive number, such
// as "max" or "-1", means no limit.
func processors(quota, period string) float64 {
	q, quotaErr := strconv.ParseUint(quota, 10, 63)
	p, periodErr := strconv.ParseUint(period, 10, 63)
	if quotaErr != nil || periodErr != nil || q == 0 || p == 0 {
		return math.Inf(1)
	}
	return float64(q) / float64(p)
}
