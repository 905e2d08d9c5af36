//go:build !linux

package slab

import "unsafe"

func mapExtents() []unsafe.Pointer {
	region := unsafe.Pointer(&make([]byte, extentBytes+Bytes)[0])
	return []unsafe.Pointer{unsafe.Add(region, -uintptr(region)&(Bytes-1))}
}

func hasHugePages() bool { return false }

func makeHuge(unsafe.Pointer) {}

func discard(unsafe.Pointer) {}
