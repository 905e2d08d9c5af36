package process

import (
	"bytes"
	"slices"
	"strconv"
	"sync"

	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A Gauge tells how much memory the process may have, and how much it has. Tests replace it. Any
// goroutine may use it.
type Gauge interface {
	// Limit returns the present limit.
	Limit() cgroup.MemoryLimit
	// SwapBytes returns how much swap space the process may use on top of that.
	SwapBytes() int64
	// HeldBytes returns the memory that the kernel cannot take back without killing the process. It
	// includes what is swapped out, but neither the page cache nor sockets.
	HeldBytes() int64
	// MajorFaults returns how often the process has waited for one of its pages to be read from disk.
	MajorFaults() int64
	// IsInMemory reports whether the files in a folder count against the limit.
	IsInMemory(dir string) bool
}

// OS is the operating system's Gauge. On macOS its limit is the machine's memory, and on other
// systems than Linux it knows none.
type OS struct{}

var limitReader = sync.OnceValue(cgroup.MemoryLimitReader)

// Limit reads the limits of the control groups.
func (OS) Limit() cgroup.MemoryLimit { return limitReader()() }

// SwapBytes is cgroup.SwapBytes.
func (OS) SwapBytes() int64 { return cgroup.SwapBytes() }

// IsInMemory is true of a tmpfs and a ramfs.
func (OS) IsInMemory(dir string) bool {
	_, ok := vfs.InMemory(dir)
	return ok
}

// HeldBytes adds up the anonymous pages and the page tables.
func (OS) HeldBytes() int64 { return heldBytes(fieldsOf("/proc/self/status")) }

// heldBytes goes by the process's own count where the kernel does not tell anonymous pages apart, as in gVisor.
func heldBytes(fields [][]byte) (held int64) {
	if !slices.ContainsFunc(fields, func(field []byte) bool { return string(field) == "RssAnon:" }) {
		return int64(ReadMemory().Mapped)
	}
	for _, name := range []string{"RssAnon:", "VmSwap:", "VmPTE:"} {
		i := slices.IndexFunc(fields, func(field []byte) bool { return bytes.Equal(field, []byte(name)) })
		if i >= 0 && i+1 < len(fields) {
			kilobytes, _ := strconv.ParseInt(string(fields[i+1]), 10, 64)
			held += kilobytes << 10
		}
	}
	return held
}
