//go:build !linux

package slab

import (
	"sync/atomic"
	"unsafe"
)

var heapBytes atomic.Int64

// HeapBytes returns how much of Go's heap the slabs have taken, in use or not.
func HeapBytes() int64 { return heapBytes.Load() }

func mapExtents() []unsafe.Pointer {
	heapBytes.Add(extentBytes + Bytes)
	region := unsafe.Pointer(&make([]byte, extentBytes+Bytes)[0])
	return []unsafe.Pointer{unsafe.Add(region, -uintptr(region)&(Bytes-1))}
}

func hasHugePages() bool { return false }

func makeHuge(unsafe.Pointer) {}

func discard(unsafe.Pointer) {}
