package slab

import (
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// extentsAtOnce is how much address space is taken at a time. It costs no memory until it is used.
	extentsAtOnce = 8

	protection = unix.PROT_READ | unix.PROT_WRITE
	mapFlags   = unix.MAP_ANON | unix.MAP_PRIVATE | unix.MAP_NORESERVE
)

// mapExtents reserves address space for small pages, whatever the system's default is: the first
// access to a huge page can take milliseconds, and it costs 2 MiB even if it is hardly used.
func mapExtents() (extents []unsafe.Pointer) {
	region := mapSmall(nil, (extentsAtOnce+1)*extentBytes, mapFlags)
	first := unsafe.Add(region, -uintptr(region)&(extentBytes-1))
	// Parts of a mapping that has had a page join again after makeHuge has told them apart. Otherwise
	// each extent would count against vm.max_map_count.
	*(*byte)(first) = 0
	discard(first)
	for i := range extentsAtOnce {
		extents = append(extents, unsafe.Add(first, i*extentBytes))
	}
	return extents
}

func mapSmall(at unsafe.Pointer, bytes, flags int) unsafe.Pointer {
	memory, err := unix.MmapPtr(-1, 0, at, uintptr(bytes), protection, flags)
	if err != nil {
		panic("slab: the system gives no more memory: " + err.Error())
	}
	_ = advise(memory, bytes, unix.MADV_NOHUGEPAGE) // fails on a kernel without huge pages
	return memory
}

// hasHugePages reports whether the system gives huge pages of the size of an extent to who asks.
func hasHugePages() bool {
	const folder = "/sys/kernel/mm/transparent_hugepage/"
	enabled, _ := os.ReadFile(folder + "enabled")
	size, _ := os.ReadFile(folder + "hpage_pmd_size")
	return !strings.Contains(string(enabled), "[never]") && strings.TrimSpace(string(size)) == strconv.Itoa(extentBytes)
}

// makeHuge gives an unused extent a huge page. If the system has none, or is older than Linux 5.14,
// the extent gets small pages as it is used.
func makeHuge(extent unsafe.Pointer) {
	mapSmall(extent, extentBytes, mapFlags|unix.MAP_FIXED) // drops the page table of an earlier use
	_ = advise(extent, extentBytes, unix.MADV_HUGEPAGE)
	_ = advise(extent, os.Getpagesize(), unix.MADV_POPULATE_WRITE) // unlike a write, it holds up no garbage collection
	// The page stays. Without this, the kernel would fill up the extent again after slabs are freed.
	_ = advise(extent, extentBytes, unix.MADV_NOHUGEPAGE)
}

// discard returns a slab's memory to the system. That fails if the program has locked its memory, or
// a sandbox forbids the call. The slab then stays resident until it is taken again.
func discard(memory unsafe.Pointer) { _ = advise(memory, Bytes, unix.MADV_DONTNEED) }

func advise(memory unsafe.Pointer, bytes, advice int) error {
	return unix.Madvise(unsafe.Slice((*byte)(memory), bytes), advice)
}

// HeapBytes returns how much of Go's heap the slabs have taken, which is none on Linux.
func HeapBytes() int64 { return 0 }
