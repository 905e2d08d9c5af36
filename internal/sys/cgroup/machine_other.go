//go:build !darwin && !linux

package cgroup

// sysctlMemory returns 0: this system tells the size of its main memory in /proc/meminfo, or not at all.
func sysctlMemory() int64 { return 0 }
