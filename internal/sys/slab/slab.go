package slab

import (
	"runtime"
	"sync/atomic"
	"unsafe"
)

// Bytes is the length of a slab. Freeing one takes some microseconds.
const Bytes = 64 << 10

// A Slab is memory for one owner.
type Slab struct {
	part    part
	cleanup runtime.Cleanup
}

var (
	inUse atomic.Int64 // slabs
	spare supply
)

// InUse returns the total size in bytes of all slabs that are taken and not yet freed.
func InUse() int64 { return inUse.Load() * Bytes }

// UseHugePages lets the process have slabs on huge pages from now on. The package comment says when
// it gets them and what that costs.
func UseHugePages() {
	if hasHugePages() {
		spare.useHugePages()
	}
}

// Take returns a slab with arbitrary content. It panics if the system has no more memory.
func Take() *Slab { return newSlab(spare.take()) }

// TakeBrief is Take for a slab that is soon freed again. It has small pages, so it takes only the
// memory that is written to, and Free returns all of that.
func TakeBrief() *Slab { return newSlab(spare.takeBrief()) }

// Prepare is for a caller who is about to take that much memory at once, and can wait. If the slabs
// are to have huge pages, it prepares them, since the goroutine that does so would fall behind.
func Prepare(bytes int) { spare.prepare((bytes + Bytes - 1) / Bytes) }

func newSlab(p part) *Slab {
	s := &Slab{part: p}
	inUse.Add(1)
	s.cleanup = runtime.AddCleanup(s, giveBack, s.part)
	return s
}

// Memory returns where the slab begins.
func (s *Slab) Memory() unsafe.Pointer { return s.part.memory }

// Free gives the slab's memory back to the system. Nothing may use it any more.
func (s *Slab) Free() {
	s.cleanup.Stop()
	giveBack(s.part)
	s.part = part{}
}

func giveBack(p part) {
	spare.give(p)
	inUse.Add(-1)
}

// Start returns the beginning of the slab that p points into.
func Start(p unsafe.Pointer) unsafe.Pointer {
	return unsafe.Add(p, -int(uintptr(p)&(Bytes-1)))
}
