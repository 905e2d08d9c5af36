package slab

import "testing"

// Slabs that are soon freed neither get huge pages nor cause any, and who prepares gets no small ones.
func TestBriefAndPreparedSlabs(t *testing.T) {
	const wanted = 2*slabsPerExtent + 1
	s := supply{hugePages: true}
	var parts []part
	for range hugeFrom {
		parts = append(parts, s.takeBrief())
	}
	if s.prepare(wanted); s.settle() > 0 {
		t.Error("brief slabs have caused a huge page")
	}
	for range hugeFrom {
		parts = append(parts, s.take())
	}
	s.settle()
	s.prepare(wanted)
	parts = append(parts, s.takeBrief())
	if ready := s.settle(); ready != 3*slabsPerExtent {
		t.Errorf("%d slabs are ready for %d", ready, wanted)
	}
	for _, p := range parts {
		s.give(p)
	}
	if ready := s.settle(); ready > 0 || s.taken != 0 || len(s.partial) > 0 {
		t.Errorf("%d slabs ready, %d taken and %d extents in use in the end", ready, s.taken, len(s.partial))
	}
}
