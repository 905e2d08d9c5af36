package cgroup

import "golang.org/x/sys/unix"

// sysctlMemory returns the size of the main memory in bytes, or 0 if it is unknown.
func sysctlMemory() int64 {
	bytes, _ := unix.SysctlUint64("hw.memsize") // 0 with an error
	return int64(bytes)
}
