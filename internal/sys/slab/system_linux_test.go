package slab

import (
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A program may have locked all its memory with mlockall, and Linux refuses to discard such pages.
func TestLockedSlabIsFreed(t *testing.T) {
	s := Take()
	memory := unsafe.Slice((*byte)(s.Memory()), Bytes)
	if err := unix.Mlock(memory); err != nil {
		s.Free()
		t.Skip("this process may not lock memory: ", err)
	}
	defer unix.Munlock(memory)
	before := InUse()
	if s.Free(); InUse() > before-Bytes {
		t.Error("the slab is still in use")
	}
}
