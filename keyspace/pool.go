package keyspace

import (
	"math/bits"
	"unsafe"

	"github.com/cellserver/cellserver/internal/sys/slab"
)

// A pool hands out blocks of one type and takes them back. It cuts them from slabs, which it fills from the first one on: a
// block that is taken is the first that is free. So the last slabs run empty when a table shrinks, and go back to the system.
//
// Blocks do not leave the last slabs by themselves. A slab beyond those that the blocks in use need is surplus, and compact moves
// a segment's blocks out of surplus slabs. That always works, and ends: the slabs that are needed have more room than all blocks in
// use take, so as long as one of these is in a surplus slab, a needed one has a free block; and each move makes the sum of the
// numbers of the blocks' slabs smaller. After a round over all segments in which nothing else happens no surplus slab has a
// block.
type pool[Block any] struct {
	slabs []*poolSlab
	open  []uint64 // bit i%64 of word i/64: slab i has a free block
	used  int      // blocks handed out
	bytes int      // of the slabs, see poolSlab
}

type poolSlab struct {
	*slab.Slab
	free  uint64 // bit i: block i is free
	bytes int    // from the slab's beginning to the end of the last block ever handed out: what the system has given memory for
}

const (
	// slabHeaderBytes are before a slab's first block and hold the slab's number. They are a cache line, so that groups begin
	// where group says.
	slabHeaderBytes = 64
	// A pool has room for poolReserve more blocks than are in use, and for one more in poolShare of these, but no more than
	// maxPoolShare: enough for a rebuild to find memory that was used before.
	poolReserve  = 32
	poolShare    = 16
	maxPoolShare = 1024
	// trimmed is the most slabs that one call gives back: some 50 µs.
	trimmed = 8
)

// perSlab returns how many blocks a slab has: 63 at most, a bit each.
func (p *pool[Block]) perSlab() int {
	var block Block
	return (slab.Bytes - slabHeaderBytes) / int(unsafe.Sizeof(block))
}

// needed returns how many slabs the blocks in use and the reserve need.
func (p *pool[Block]) needed() int {
	blocks := p.used + min(p.used/poolShare, maxPoolShare) + poolReserve
	return (blocks + p.perSlab() - 1) / p.perSlab()
}

// take returns a block with arbitrary content.
func (p *pool[Block]) take() *Block {
	number := p.firstOpen()
	if number == len(p.slabs) {
		p.grow()
	}
	s := p.slabs[number]
	i := bits.TrailingZeros64(s.free)
	if s.free &= s.free - 1; s.free == 0 {
		p.open[number/64] &^= 1 << (number % 64)
	}
	var block Block
	begin := slabHeaderBytes + i*int(unsafe.Sizeof(block))
	if end := begin + int(unsafe.Sizeof(block)); end > s.bytes {
		p.bytes += end - s.bytes
		s.bytes = end
	}
	p.used++
	return (*Block)(unsafe.Add(s.Memory(), begin))
}

// firstOpen returns the number of the first slab with a free block, or of the next new slab.
func (p *pool[Block]) firstOpen() int {
	for i, word := range p.open {
		if word != 0 {
			return i*64 + bits.TrailingZeros64(word)
		}
	}
	return len(p.slabs)
}

func (p *pool[Block]) grow() {
	number := len(p.slabs)
	s := &poolSlab{Slab: slab.Take(), free: 1<<p.perSlab() - 1}
	*(*uint64)(s.Memory()) = uint64(number)
	p.slabs = append(p.slabs, s)
	if number/64 == len(p.open) {
		p.open = append(p.open, 0)
	}
	p.open[number/64] |= 1 << (number % 64)
}

// slabOf returns the number of the slab that a block is in.
func slabOf[Block any](b *Block) int { return int(*(*uint64)(slab.Start(unsafe.Pointer(b)))) }

// give takes back blocks that nothing refers to any more, and drops the references to them.
func (p *pool[Block]) give(blocks []*Block) {
	for _, b := range blocks {
		number := slabOf(b)
		s := p.slabs[number]
		i := (int(uintptr(unsafe.Pointer(b))%slab.Bytes) - slabHeaderBytes) / int(unsafe.Sizeof(*b))
		s.free |= 1 << i
		p.open[number/64] |= 1 << (number % 64)
	}
	p.used -= len(blocks)
	clear(blocks)
}

// surplus reports whether there are more slabs than needed.
func (p *pool[Block]) surplus() bool { return len(p.slabs) > p.needed() }

// compact moves blocks out of surplus slabs, and reports whether there were any to move.
func (p *pool[Block]) compact(blocks []*Block) (moved bool) {
	if !p.surplus() {
		return false
	}
	for i, b := range blocks {
		if slabOf(b) < p.needed() {
			continue
		}
		to := p.take()
		*to = *b
		p.give(blocks[i : i+1])
		blocks[i] = to
		moved = true
	}
	return moved
}

// trim returns a few of the last slabs to the system if they are surplus and empty, and reports whether there may be more.
func (p *pool[Block]) trim() (more bool) {
	for range trimmed {
		last := len(p.slabs) - 1
		if !p.surplus() || p.slabs[last].free != 1<<p.perSlab()-1 {
			return false
		}
		p.bytes -= p.slabs[last].bytes
		p.slabs[last].Free()
		p.slabs[last] = nil
		p.slabs = p.slabs[:last]
		p.open[last/64] &^= 1 << (last % 64)
		p.open = p.open[:(last+63)/64]
	}
	return true
}
