package keyspace

import (
	"encoding/binary"
	"unsafe"
)

// A Place is where a lookup of a key begins: the key's segment and home group in a table, located once for all that a call
// does with the key. EntryAt and InsertAt check the Place they are given and locate it anew if it is zero, of another key,
// or out of date after a rebuild; so any may be given.
type Place struct {
	table    *Table
	rebuilds uint64 // of the table when the place was found; another number, and the group may have moved
	hash     uint64
	segment  *segment
	group    *group // emptyGroup where the segment has none
	likely   candidate
}

// A candidate is a slot in which a Preload has seen the key's tag. It saves the lookup from finding
// the slot and its record again, but proves nothing: the key is still compared.
type candidate struct {
	group  *group // nil: there is none
	block  **arenaBlock
	record uint32
	slot   uint8
}

// expect makes a full slot the place's candidate, and returns the span of its record. The caller reads
// the record's offset, so that this is small enough to be inlined.
func (p *Place) expect(g *group, slot int, record uint32, keyBytes int) recordSpan {
	span := p.segment.arena.span(record, keyBytes)
	p.likely = candidate{g, span.block, record, uint8(slot)}
	return span
}

// SeemsThere reports whether the Preload that has just run has seen a slot that is likely the key's.
func (p *Place) SeemsThere() bool { return p.likely.group != nil }

// holds reports whether the slot has the key now, in a record that lies in one block. The place must
// be up to date, so that an offset still means the same block.
func (c *candidate) holds(key []byte) bool {
	slot, at := int(c.slot%slotsPerGroup), int(c.record%arenaBlockBytes)
	if c.group == nil || !c.group.full().has(slot) || c.group.record(slot) != c.record ||
		at+recordBytes(len(key)) > arenaBlockBytes {
		return false
	}
	record := unsafe.Add(unsafe.Pointer(*c.block), at)
	return int(binary.LittleEndian.Uint16((*[recordHeaderBytes]byte)(record)[:])) == len(key) &&
		unsafe.String((*byte)(unsafe.Add(record, recordHeaderBytes)), len(key)) == string(key)
}

// emptyGroup is the home group in a segment that has no groups. Nothing is ever put into it.
var emptyGroup group

func (p *Place) isFor(t *Table, hash uint64) bool {
	return p.hash == hash && p.table == t && p.rebuilds == t.rebuilds
}

// locate makes p the place of the key with this hash.
func (t *Table) locate(p *Place, hash uint64) {
	t.locateSegment(p, hash)
	p.locateGroup()
}

// locateSegment is the first half of locate, and locateGroup, from the segment to the group, the second.
func (t *Table) locateSegment(p *Place, hash uint64) {
	p.table, p.rebuilds, p.hash, p.likely.group = t, t.rebuilds, hash, nil
	p.segment = t.segmentOf(hash)
}

func (p *Place) locateGroup() {
	if s := p.segment; len(s.groups) > 0 {
		p.group = s.at(s.home(p.hash))
	} else {
		p.group = &emptyGroup
	}
}
