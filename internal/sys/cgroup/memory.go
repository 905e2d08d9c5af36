package cgroup

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// MemoryBytes returns how much memory this process may use: the machine's memory, or the limit of its control groups if that is
// lower. It returns 0 if neither is known.
func MemoryBytes() int64 { return MemoryLimitReader()().Bytes }

func memoryBytes(root fs.FS) int64 { return memoryLimitReader(root)().Bytes }

// A MemoryLimit is how much memory this process may use.
type MemoryLimit struct {
	Bytes   int64 // 0: unknown
	OfGroup bool  // a control group allows less than the machine has
}

// MemoryLimitReader finds the process's groups, and returns a function that reads their present limit.
// Any goroutine may call that. A group whose file cannot be read, as when the process is out of
// descriptors, keeps its last limit.
func MemoryLimitReader() func() MemoryLimit {
	if bytes := sysctlMemory(); bytes > 0 { // such a system has no control groups
		return func() MemoryLimit { return MemoryLimit{Bytes: bytes} }
	}
	return memoryLimitReader(os.DirFS("/"))
}

func memoryLimitReader(root fs.FS) func() MemoryLimit {
	var mu sync.Mutex
	limits := make(map[string]float64) // by file
	note := func(files ...string) limit {
		return func(_ fs.FS, folder string) float64 {
			for _, file := range files {
				limits[folder+"/"+file] = math.Inf(1)
			}
			return 0
		}
	}
	ownStat := "" // of the process's own group in version 1, which knows the limits of parents that are not shown
	least(root, "memory", func(root fs.FS, folder string) float64 {
		ownStat = cmp.Or(ownStat, folder+"/memory.stat")
		limits[ownStat] = math.Inf(1)
		return note("memory.limit_in_bytes")(root, folder)
	}, note(limitFiles2...))
	machine := machineMemory(root)
	return func() MemoryLimit {
		mu.Lock()
		defer mu.Unlock()
		lowest := machine
		for file := range limits {
			text := read(root, file)
			if file == ownStat {
				text = statField(text, inheritedLimit)
			}
			if text != "" {
				limits[file] = bytesOf(text)
			}
			lowest = min(lowest, limits[file])
		}
		if math.IsInf(lowest, 1) {
			return MemoryLimit{}
		}
		return MemoryLimit{Bytes: int64(lowest), OfGroup: lowest < machine}
	}
}

// limitFiles2 have a group's limits in version 2. Beyond memory.high the kernel does not kill, but it all but stops the process.
var limitFiles2 = []string{"memory.max", "memory.high"}

// inheritedLimit is the field of memory.stat with the lowest limit of a group and all its parents, such as
// that of an ECS task. Only version 1 has it.
const inheritedLimit = "hierarchical_memory_limit"

// statField returns a figure in the text of a memory.stat, or "".
func statField(stat, name string) string {
	_, rest, _ := strings.Cut("\n"+stat, "\n"+name+" ")
	figure, _, _ := strings.Cut(rest, "\n")
	return figure
}

// SwapBytes returns how much swap space this process may use beyond MemoryBytes.
func SwapBytes() int64 {
	if runtime.GOOS == "darwin" {
		return noLimitBytes // macOS adds swap files as it needs them
	}
	return swapBytes(os.DirFS("/"))
}

func swapBytes(root fs.FS) int64 {
	words := strings.Fields(read(root, "proc/meminfo"))
	i := slices.Index(words, "SwapTotal:")
	if i < 0 || i+1 == len(words) {
		return 0
	}
	kilobytes, _ := strconv.ParseFloat(words[i+1], 64)
	version1 := func(root fs.FS, folder string) float64 { // which limits memory and swap together
		inherited := statField(read(root, folder+"/memory.stat"), "hierarchical_memsw_limit")
		return min(bytesOf(inherited), bytesOf(read(root, folder+"/memory.memsw.limit_in_bytes"))) - float64(memoryBytes(root))
	}
	version2 := func(root fs.FS, folder string) float64 {
		if text := read(root, folder+"/memory.swap.max"); text != "0" {
			return bytesOf(text)
		}
		return 0
	}
	return int64(min(1024*kilobytes, least(root, "memory", version1, version2)))
}

// machineMemory returns the size of the main memory in bytes, or infinity if it is unknown.
func machineMemory(root fs.FS) float64 {
	words := strings.Fields(read(root, "proc/meminfo")) // MemTotal: n kB
	if len(words) < 2 {
		return math.Inf(1)
	}
	return 1024 * bytesOf(words[1])
}

// noLimitBytes is more than any real limit. If there is no limit, version 1 has a number near 2^63, and version 2 has "max".
const noLimitBytes = 1 << 62

// bytesOf parses a number of bytes. Anything but a positive number means no limit.
func bytesOf(text string) float64 {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 || n >= noLimitBytes {
		return math.Inf(1)
	}
	return float64(n)
}
