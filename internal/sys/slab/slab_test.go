package slab

import (
	"runtime"
	"testing"
	"unsafe"
)

func TestSlabsAreApart(t *testing.T) {
	const n = 20 * slabsPerExtent
	before := InUse()
	seen := map[unsafe.Pointer]bool{}
	var slabs []*Slab
	for range n {
		s := Take()
		memory := unsafe.Slice((*byte)(s.Memory()), Bytes)
		memory[0], memory[Bytes-1] = 1, 1
		if uintptr(s.Memory())%Bytes != 0 || seen[s.Memory()] {
			t.Fatalf("a slab at %p", s.Memory())
		}
		if Start(unsafe.Pointer(&memory[0])) != s.Memory() || Start(unsafe.Pointer(&memory[Bytes-1])) != s.Memory() {
			t.Fatalf("Start is not that of the slab at %p", s.Memory())
		}
		seen[s.Memory()] = true
		slabs = append(slabs, s)
	}
	if got := InUse() - before; got != n*Bytes {
		t.Errorf("%d bytes in use, want %d", got, n*Bytes)
	}
	for _, s := range slabs {
		s.Free()
	}
	if got := InUse(); got != before {
		t.Errorf("%d bytes in use after all were freed, %d before", got, before)
	}
}

func TestForgottenSlabsAreFreed(t *testing.T) {
	before := InUse()
	for range 10 {
		Take()
	}
	for range 100 {
		if runtime.GC(); InUse() == before {
			return
		}
		runtime.Gosched()
	}
	t.Errorf("%d bytes in use, %d before", InUse(), before)
}
