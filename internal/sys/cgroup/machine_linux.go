package cgroup

// sysctlMemory returns 0: Linux tells the size of its main memory in /proc/meminfo.
func sysctlMemory() int64 { return 0 }
