package keyspace

import (
	"encoding/binary"
	"math/bits"
)

// In a Strings table each record goes on behind its key:
//
//	length uint16 | key | room uint16 | used uint16 | data, in room bytes
//
// The highest bit of used says that the entry is pinned.
const (
	dataHeaderBytes = 4
	pinnedBit       = 1 << 15
)

// MaxDataBytes is the length of the longest data in a Strings table.
const MaxDataBytes = 16 << 10

// roomFor returns the room that new data gets. It grows in steps of an eighth at most, so data that
// keeps growing moves only now and then.
func roomFor(dataBytes int) int {
	step := max(4, 1<<bits.Len(uint(dataBytes))/16)
	return max(step, (dataBytes+step-1)&^(step-1))
}

// roomAfter returns the room for data that no longer fits the old one. Data that has grown by a small
// step, as a log does with each call, gets room for another such step.
func roomAfter(dataBytes, oldRoom int) int {
	const smallStepBytes = 32
	if step := dataBytes - oldRoom; 0 < step && step <= smallStepBytes {
		return roomFor(dataBytes + step)
	}
	return roomFor(dataBytes)
}

// fits reports whether data may stay in that room: there is enough, and not far too much.
func fits(dataBytes, room int) bool { return dataBytes <= room && room <= 2*dataBytes+64 }

// recordBytes returns the length of a record of the segment.
func (s *segment) recordBytes(record uint32) int {
	if !s.hasData {
		return recordBytes(s.arena.keyBytes(record))
	}
	return s.arena.dataRecordBytes(record)
}

func (a *arena) dataRecordBytes(record uint32) int {
	header := a.dataHeader(record)
	return int(header-record) + dataHeaderBytes + a.uint16At(header)
}

// dataHeader returns the offset of what follows a record's key.
func (a *arena) dataHeader(record uint32) uint32 {
	return record + uint32(recordBytes(a.keyBytes(record)))
}

func (a *arena) uint16At(at uint32) int { return int(a.byte(at)) | int(a.byte(at+1))<<8 }

func (a *arena) usedBytes(header uint32) int { return a.uint16At(header+2) &^ pinnedBit }

// data returns the record's data: a part of its block, or a copy in scratch where it lies across
// blocks. It is never nil.
func (a *arena) data(record uint32, scratch *[]byte) []byte {
	header := a.dataHeader(record)
	at, n := header+dataHeaderBytes, a.usedBytes(header)
	if begin := int(at % arenaBlockBytes); begin+n <= arenaBlockBytes {
		return a.blocks[at/arenaBlockBytes].bytes()[begin : begin+n : begin+n]
	}
	data := (*scratch)[:0]
	for len(data) < n {
		piece := a.blocks[at/arenaBlockBytes].bytes()[at%arenaBlockBytes:]
		piece = piece[:min(len(piece), n-len(data))]
		data, at = append(data, piece...), at+uint32(len(piece))
	}
	*scratch = data
	return data
}

// appendRoom makes room for data behind the key that was appended last.
func (a *arena) appendRoom(room int, pool *pool[arenaBlock]) {
	header := a.used
	a.extend(dataHeaderBytes+room, pool)
	a.writeUint16(header, room)
}

// writeData replaces the data of a record, which has room for it.
func (a *arena) writeData(record uint32, data []byte, pin bool) {
	header, used := a.dataHeader(record), len(data)
	if pin {
		used |= pinnedBit
	}
	a.writeUint16(header+2, used)
	a.write(header+dataHeaderBytes, data)
}

func (a *arena) isPinned(record uint32) bool {
	return a.uint16At(a.dataHeader(record)+2)&pinnedBit != 0
}

func (a *arena) writeUint16(at uint32, n int) {
	var b [2]byte
	binary.LittleEndian.PutUint16(b[:], uint16(n))
	a.write(at, b[:])
}

// copyRecord appends a record of another arena to the segment's, and returns its new offset. Data
// keeps its room, so a rebuild never needs more memory than the live records had.
func (t *Table) copyRecord(s *segment, from *arena, record uint32) uint32 {
	if !s.hasData {
		key := from.key(record, &t.keyScratch)
		s.noteRecord(recordBytes(len(key)))
		return s.arena.append(key, &t.arenaPool)
	}
	n := from.dataRecordBytes(record)
	s.noteRecord(n)
	copied := s.arena.begin()
	s.arena.extend(n, &t.arenaPool)
	for at := copied; n > 0; {
		piece := from.blocks[record/arenaBlockBytes].bytes()[record%arenaBlockBytes:]
		piece = piece[:min(len(piece), n)]
		s.arena.write(at, piece)
		at, record, n = at+uint32(len(piece)), record+uint32(len(piece)), n-len(piece)
	}
	return copied
}

// Data that grows leaves a record behind at each step, so a table with data puts up with half the
// waste of one without. It can afford to, as dropWaste is much cheaper than a rebuild.
const dataWasteShare = 10

// hasRoomForData is arena.hasRoom for a segment with data.
func (s *segment) hasRoomForData(n int) bool {
	a := &s.arena
	end := max(1, int(a.used)) + n
	return end <= len(a.blocks)*arenaBlockBytes || end <= int(a.limit) && a.dead <= a.used/dataWasteShare
}

// dropWaste moves the records of the segment's entries together. The entries keep their slots, so
// no key is hashed.
func (t *Table) dropWaste(s *segment) {
	old := t.detachArena(s)
	for _, block := range s.groups {
		for i := range block {
			g := &block[i]
			for slot := range slotsPerGroup {
				record := uint32(noRecord)
				if g.full().has(slot) {
					record = t.copyRecord(s, &old, g.record(slot))
				}
				g.setRecord(slot, record)
			}
		}
	}
	s.arena.limit = maxArenaBytes
	t.moves.bytes += int(s.arena.used)
	t.releaseArena(old)
}
