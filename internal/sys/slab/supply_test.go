package slab

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"unsafe"
)

// settle waits until the supply's goroutine is done, and returns how many slabs it keeps ready.
func (s *supply) settle() (ready int) {
	for ; ; runtime.Gosched() {
		s.mu.Lock()
		adjusting, ready := s.adjusting, len(s.huge)
		s.mu.Unlock()
		if !adjusting {
			return ready
		}
	}
}

// Huge pages are prepared only on request and for many slabs, only one ahead, and nothing is left of
// them once the slabs are freed.
func TestHugePagesAreKeptReady(t *testing.T) {
	for _, wanted := range []bool{false, true} {
		s := supply{hugePages: wanted}
		var parts []part
		for len(parts) < hugeFrom+3*slabsPerExtent {
			parts = append(parts, s.take())
			ready := s.settle()
			if (ready > 0) != (wanted && len(parts) >= hugeFrom) || ready > slabsPerExtent+refillAt {
				t.Fatalf("huge pages %t: %d slabs ready with %d taken", wanted, ready, len(parts))
			}
		}
		for _, p := range parts {
			s.give(p)
		}
		if ready := s.settle(); ready > 0 || len(s.partial) > 0 {
			t.Errorf("huge pages %t: %d slabs ready and %d extents in use, with none taken", wanted, ready, len(s.partial))
		}
	}
}

// Preparing a page wipes its extent. No slab that is taken may be in it, however slabs come and go
// meanwhile, and address space must be reused.
func TestSlabsKeepTheirContent(t *testing.T) {
	s := supply{hugePages: true}
	random := rand.New(rand.NewPCG(1, 2))
	mark := func(p part) *uintptr { return (*uintptr)(unsafe.Add(p.memory, Bytes/2)) }
	var parts []part
	taken, extents := map[unsafe.Pointer]bool{}, map[*extent]bool{}
	for round := range 12 {
		for len(parts) < 2*hugeFrom {
			p := s.take()
			if taken[p.memory] {
				t.Fatalf("the slab at %p is taken twice", p.memory)
			}
			parts, taken[p.memory], extents[p.extent], *mark(p) = append(parts, p), true, true, uintptr(p.memory)
		}
		random.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		kept := round % 2 * hugeFrom
		if round == 11 {
			kept = 0
		}
		for _, p := range parts[kept:] {
			if *mark(p) != uintptr(p.memory) {
				t.Fatalf("the slab at %p has lost its content", p.memory)
			}
			delete(taken, p.memory)
			s.give(p)
		}
		parts = parts[:kept]
	}
	if s.settle(); len(extents) > 4*2*hugeFrom/slabsPerExtent {
		t.Errorf("%d extents were used for %d slabs at a time", len(extents), 2*hugeFrom)
	}
}
