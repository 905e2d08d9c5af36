// Package cgroup reports how much processor time and how much memory this process may use.
//
// A container sees all processors and all memory of its machine, but its control group limits how much of them it may use.
// Groups nest: the lowest limit of the process's group and the groups around it applies.
//
// The processor limit is a quota of time per period. A process that spreads over more processors than that uses up the quota
// early and is stopped for the rest of each period. The kernel kills a process that exceeds the memory limit, and
// all but stops one that exceeds memory.high, so the lower of the two is the limit.
//
// There are two versions of control groups, and a machine may use both:
//
//	                     version 1                            version 2
//	/proc/self/cgroup    4:cpu,cpuacct:/a/b                   0::/a/b
//	a group's folder     .../cpu,cpuacct/a/b                  .../a/b
//	the limits           cpu.cfs_quota_us (-1: none)          cpu.max: "max 100000", "50000 100000"
//	                     and cpu.cfs_period_us
//	                     memory.limit_in_bytes                memory.max and memory.high: "max", "67108864"
//
// /proc/self/mountinfo lists the groups' folders and the top group in each. In a container, that is often the container's own
// group.
//
// macOS has no control groups, so its memory limit is the machine's memory. On other systems the limit is unknown.
package cgroup
