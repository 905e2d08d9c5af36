package keyspace

import (
	"unsafe"

	"github.com/cellserver/cellserver/internal/sys/prefetch"
)

// PreloadKeys is how many keys a Preload takes: enough for misses to overlap, and so few that what is loaded, some 16 KiB,
// is in the first-level cache still when it is used. From 16 to 128 it makes no difference that could be measured.
const PreloadKeys = 64

// lineBytes is the size of a cache line.
const lineBytes = 64

// preloadedGroups is how far along its probe a Preload follows a key. About one key in 12 is not in
// its home group, and few of those are further than this.
const preloadedGroups = 4

// A Preload loads the cache lines that lookups of a batch of keys will need, and insertions at now, before the first is made.
// A lookup is a chain of misses: segment, group, record, each at an address that the one before holds. Here each link is
// fetched for all keys at once, in a loop that does nothing else, so that the processor has as many misses under way as it
// can. Finding out where the next link is stands between such loops: a wrong guess there would throw away the loads behind it.
//
// The zero Preload is ready. It is for one goroutine at a time, and may hold on to the memory of a table until its next run.
type Preload struct {
	keys    int
	places  [PreloadKeys]Place
	lengths [PreloadKeys]int // of the keys, in bytes
	reads   uint64           // a bit for each of the PreloadKeys that will not be inserted

	probes  [PreloadKeys]keyProbe
	records [2 * PreloadKeys]recordSpan
	lines   [4 * PreloadKeys]unsafe.Pointer
}

// A keyProbe is how far a Preload has followed a key that is not in its home group.
type keyProbe struct {
	key   int
	at    probe
	group *group
}

// A recordSpan is the part of a record that is in the block where it begins. One record in two or
// three lies on two cache lines.
type recordSpan struct {
	block       **arenaBlock // reading it may be a miss too
	first, last uint16
}

func (a *arena) span(record uint32, keyBytes int) recordSpan {
	first := int(record % arenaBlockBytes)
	last := min(first+recordBytes(keyBytes), arenaBlockBytes) - 1
	return recordSpan{&a.blocks[record/arenaBlockBytes], uint16(first), uint16(last)}
}

// Add adds the key in the table, and returns its place, to be used after Run. There must be room: see Full.
func (p *Preload) Add(t *Table, hash uint64, key []byte) *Place {
	place := &p.places[p.keys]
	place.table, place.hash = t, hash
	place.rebuilds = t.rebuilds - 1 // out of date, until Run has located it
	p.lengths[p.keys] = len(key)
	p.keys++
	return place
}

// Full reports whether there is no room for another key before the next run.
func (p *Preload) Full() bool { return p.keys == PreloadKeys }

// Run loads what was added. Between Add and Run no table may change.
//
// Its steps take their slices from the arrays themselves. That tells the compiler their longest
// length, so that their loops need no range checks.
func (p *Preload) Run(now int64) {
	p.loadHomes()
	records, further := p.matchHomes(now)
	p.keys, p.reads = 0, 0
	for range preloadedGroups - 1 {
		if len(further) == 0 {
			break
		}
		p.loadNextGroups(further)
		p.loadRecords(len(records))
		records, further = p.matchFurther(further)
	}
	p.loadRecords(len(records))
}

// loadHomes locates the places, and loads their segments and home groups.
func (p *Preload) loadHomes() {
	places := p.places[:p.keys]
	for i := range places {
		t := places[i].table
		p.lines[i] = unsafe.Pointer(&t.directory[t.index(position(places[i].hash))])
	}
	prefetch.All(p.lines[:len(places)])
	for i := range places {
		place := &places[i]
		place.table.locateSegment(place, place.hash)
		p.lines[3*i], p.lines[3*i+1], p.lines[3*i+2] = place.segment.lines()
	}
	prefetch.All(p.lines[:3*len(places)])
	for i := range places {
		places[i].locateGroup()
		p.lines[2*i], p.lines[2*i+1] = places[i].group.lines()
	}
	prefetch.All(p.lines[:2*len(places)])
}

// matchHomes returns the records that may be the keys' own, or else where their insertions may write,
// and the probes that go on past their home.
func (p *Preload) matchHomes(now int64) (records []recordSpan, further []keyProbe) {
	places := p.places[:p.keys]
	records, further = p.records[:0], p.probes[:0]
	for i := range places {
		place := &places[i]
		g, a := place.group, &place.segment.arena
		m := g.matching(tagOf(place.hash))
		if m != 0 {
			records = append(records, place.expect(g, m.first(), g.record(m.first()), p.lengths[i]))
			if m = m.rest(); m != 0 {
				records = append(records, a.span(g.record(m.first()), p.lengths[i]))
			}
			continue
		}
		if g.passed() {
			further = append(further, keyProbe{key: i, at: place.segment.home(place.hash)})
		}
		if p.reads>>i&1 != 0 {
			continue
		}
		if m = g.vacant(now); m == 0 {
			continue
		}
		if spare := g.record(m.first()); spare != noRecord {
			records = append(records, a.span(spare, p.lengths[i]))
		} else if a.used%arenaBlockBytes != 0 {
			records = append(records, a.span(a.used, p.lengths[i]))
		}
	}
	return records, further
}

// loadNextGroups takes each probe one step further.
func (p *Preload) loadNextGroups(probes []keyProbe) {
	for i := range probes {
		k := &probes[i]
		s := p.places[k.key].segment
		k.at = s.next(k.at)
		k.group = s.at(k.at)
		p.lines[2*i], p.lines[2*i+1] = k.group.lines()
	}
	prefetch.All(p.lines[:2*len(probes)])
}

// matchFurther is matchHomes for the groups that the probes have reached.
func (p *Preload) matchFurther(probes []keyProbe) (records []recordSpan, further []keyProbe) {
	records, further = p.records[:0], probes[:0]
	for _, k := range probes {
		place := &p.places[k.key]
		if m := k.group.matching(tagOf(place.hash)); m != 0 {
			records = append(records, place.expect(k.group, m.first(), k.group.record(m.first()), p.lengths[k.key]))
		} else if k.group.passed() {
			further = append(further, k)
		}
	}
	return records, further
}

// loadRecords loads the first records, which a match has just returned.
func (p *Preload) loadRecords(count int) {
	records := p.records[:count]
	// Where keys are long, as those of policies are, the list of blocks is not in the segment.
	for i, r := range records {
		p.lines[i] = unsafe.Pointer(r.block)
	}
	prefetch.All(p.lines[:len(records)])
	for i, r := range records {
		block := unsafe.Pointer(*r.block)
		p.lines[2*i], p.lines[2*i+1] = unsafe.Add(block, r.first), unsafe.Add(block, r.last)
	}
	prefetch.All(p.lines[:2*len(records)])
}

// lines returns an address in each of the group's two cache lines. Taking that of a field would read
// the group, to see that it is not nil.
func (g *group) lines() (first, last unsafe.Pointer) {
	return unsafe.Pointer(g), unsafe.Add(unsafe.Pointer(g), unsafe.Sizeof(*g)-1)
}

// lines returns an address in each cache line up to the end of the segment's groupList.
func (s *segment) lines() (first, second, third unsafe.Pointer) {
	return unsafe.Pointer(s), unsafe.Add(unsafe.Pointer(s), lineBytes), unsafe.Add(unsafe.Pointer(s), 2*lineBytes)
}

// prefetchBlocks loads blocks that are about to be read whole. They lie scattered, so the processor
// can't guess the next one. It stops where the first would leave the cache again.
func prefetchBlocks[Block arenaBlock | groupBlock](blocks []*Block) {
	const mostBlocks = 64
	var room [unsafe.Sizeof(groupBlock{}) / lineBytes]unsafe.Pointer
	for _, block := range blocks[:min(len(blocks), mostBlocks)] {
		lines := room[:unsafe.Sizeof(*block)/lineBytes]
		for i := range lines {
			lines[i] = unsafe.Add(unsafe.Pointer(block), i*lineBytes)
		}
		prefetch.All(lines)
	}
}
