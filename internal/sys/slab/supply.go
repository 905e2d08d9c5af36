package slab

import (
	"math/bits"
	"sync"
	"unsafe"
)

const (
	// extentBytes is the size of a huge page on amd64 and arm64.
	extentBytes    = 2 << 20
	slabsPerExtent = extentBytes / Bytes
	allFree        = 1<<slabsPerExtent - 1

	// hugeFrom is how many slabs must be taken before huge pages are worth their unused part: 16 MiB.
	hugeFrom = 256
	// refillAt is how few slabs of a huge page are left when the next page is prepared. They last for
	// some milliseconds at the fastest growth.
	refillAt = 4
)

// An extent is address space that can be one huge page.
type extent struct {
	memory unsafe.Pointer
	free   uint32 // bit i: slab i is neither taken nor in supply.huge, and the system has its memory
}

// A part is the place of a slab.
type part struct {
	extent *extent
	memory unsafe.Pointer
	brief  bool // it is from takeBrief, and so not counted in supply.taken
}

// A supply has the address space for slabs. The zero supply is ready, and uses small pages.
type supply struct {
	mu      sync.Mutex
	taken   int                  // slabs
	empty   []*extent            // all their slabs are free
	partial map[*extent]struct{} // some are

	hugePages bool
	huge      []part // prepared and not taken yet; they have their memory
	adjusting bool   // a goroutine runs adjust
}

func (s *supply) useHugePages() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hugePages = true
}

// take never waits for a huge page: if none is prepared, the slab has small ones.
func (s *supply) take() (p part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.huge) > 0 {
		p, s.huge = s.huge[0], s.huge[1:]
	} else {
		p = s.takeSmall()
	}
	s.taken++
	s.startAdjusting()
	return p
}

func (s *supply) takeBrief() part {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.takeSmall()
	p.brief = true
	return p
}

func (s *supply) takeSmall() part {
	var e *extent
	for e = range s.partial {
		break
	}
	if e == nil {
		e = s.takeEmpty()
	}
	p := e.part(bits.TrailingZeros32(e.free))
	e.free &= e.free - 1
	s.file(e)
	return p
}

func (s *supply) takeEmpty() *extent {
	if len(s.empty) == 0 {
		for _, memory := range mapExtents() {
			s.empty = append(s.empty, &extent{memory, allFree})
		}
	}
	e := s.empty[len(s.empty)-1]
	s.empty = s.empty[:len(s.empty)-1]
	return e
}

func (e *extent) part(i int) part { return part{extent: e, memory: unsafe.Add(e.memory, i*Bytes)} }

// file puts an extent that is not in empty where its free slabs say.
func (s *supply) file(e *extent) {
	switch {
	case e.free == allFree:
		s.empty = append(s.empty, e)
		fallthrough
	case e.free == 0:
		delete(s.partial, e)
	case s.partial == nil:
		s.partial = map[*extent]struct{}{e: {}}
	default:
		s.partial[e] = struct{}{}
	}
}

func (s *supply) give(p part) {
	discard(p.memory)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free(p)
	if !p.brief {
		s.taken--
	}
	s.startAdjusting()
}

// free notes a slab whose memory is discarded.
func (s *supply) free(p part) {
	p.extent.free |= 1 << ((uintptr(p.memory) - uintptr(p.extent.memory)) / Bytes)
	s.file(p.extent)
}

func (s *supply) wantsHuge() bool { return s.wantsHugeAfter(0) }

// wantsHugeAfter reports whether a huge page is due before that many more slabs are taken.
func (s *supply) wantsHugeAfter(slabs int) bool {
	return s.hugePages && s.taken >= hugeFrom && len(s.huge)-slabs <= refillAt
}

func (s *supply) prepare(slabs int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.wantsHugeAfter(slabs) {
		s.addHuge()
	}
}

// addHuge prepares a huge page. It releases the lock meanwhile.
func (s *supply) addHuge() {
	e := s.takeEmpty()
	e.free = 0
	s.mu.Unlock()
	makeHuge(e.memory)
	s.mu.Lock()
	for i := range slabsPerExtent {
		s.huge = append(s.huge, e.part(i))
	}
}

// wastesHuge leaves a gap to wantsHuge, so that a table of a steady size does not have the same page
// prepared and discarded over and over.
func (s *supply) wastesHuge() bool { return s.taken < hugeFrom*3/4 && len(s.huge) > 0 }

func (s *supply) startAdjusting() {
	if !s.adjusting && (s.wantsHuge() || s.wastesHuge()) {
		s.adjusting = true
		go s.adjust()
	}
}

// adjust prepares a huge page, or gives back what is left of one. The system calls take up to some
// milliseconds, so it holds no lock during them, and nobody else uses that memory.
func (s *supply) adjust() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.wantsHuge():
			s.addHuge()
		case s.wastesHuge():
			p := s.huge[0]
			s.huge = s.huge[1:]
			s.mu.Unlock()
			discard(p.memory)
			s.mu.Lock()
			s.free(p)
		default:
			s.adjusting = false
			return
		}
	}
}
