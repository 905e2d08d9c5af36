package refusallog

import (
	"math/bits"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/topk"
)

// MaxLines is how many pairs of a caller and a limit are listed at a time. Each shard has room for all of
// them, since a hash tag can put all on one.
const MaxLines = 4000

const (
	slotBits = 13 // so that at most half of the slots are in use
	slots    = 1 << slotBits

	// goldenRatio is odd, so multiplying by it spreads numbers and keeps different ones apart.
	goldenRatio = 0x9e3779b97f4a7c15
)

// A table counts the refusals of one shard. It tells keys apart by their seeded hashes alone, so that a
// repeated refusal touches one cache line.
//
// Once it is full, a new key has to win a majority vote among the keys of its candidate, and then takes
// the entry of a key with fewer refusals. So a flood of single refusals displaces nobody.
type table struct {
	counters   [slots]counter // with linear probing
	entries    []entry
	candidates *[slots]counter // nil until the table is full
	next       int             // the entry that the next candidate is compared with
	total      uint64
}

type counter struct{ hash, count uint64 } // free if count is 0

type entry struct {
	hash     uint64
	db       int
	key      []byte // of up to topk.MaxKeyBytes, and one more if it is longer
	limit    gcra.Limit
	hasLimit bool
	sinceNs  int64
}

func home(hash uint64) uint64 { return hash * goldenRatio >> (64 - slotBits) }

// find returns the slot of a hash, or the free one that it would get.
func (t *table) find(hash uint64) uint64 {
	i := home(hash)
	for t.counters[i].hash != hash && t.counters[i].count != 0 {
		i = (i + 1) % slots
	}
	return i
}

// add counts a refusal.
func (t *table) add(r *engine.Refusal, nowNanos int64) {
	key, limit := &r.Key, &r.Limit
	hash := key.Hash + uint64(key.DB)*goldenRatio
	if r.HasLimit { // a key keeps its name when its limit changes
		hash += uint64(limit.Count) + bits.RotateLeft64(uint64(limit.Period), 20) + bits.RotateLeft64(uint64(limit.MaxBurst), 40)
	}
	t.total++
	if c := &t.counters[t.find(hash)]; c.count != 0 {
		c.count++
		return
	}
	e, count := t.admit(hash)
	if e == nil {
		return
	}
	t.counters[t.find(hash)] = counter{hash, count}
	name := key.Bytes[:min(len(key.Bytes), topk.MaxKeyBytes+1)]
	*e = entry{hash: hash, db: key.DB, key: append(e.key[:0], name...), limit: *limit, hasLimit: r.HasLimit, sinceNs: nowNanos}
}

// admit returns an entry for a key without one, and its refusals so far; or nil.
func (t *table) admit(hash uint64) (*entry, uint64) {
	if len(t.entries) < MaxLines {
		t.entries = append(t.entries, entry{})
		return &t.entries[len(t.entries)-1], 1
	}
	if t.candidates == nil {
		t.candidates = new([slots]counter)
	}
	c := &t.candidates[home(hash)]
	if c.hash != hash {
		if c.count <= 1 {
			*c = counter{hash, 1}
		} else {
			c.count--
		}
		return nil, 0
	}
	c.count++
	t.next = (t.next + 1) % MaxLines
	e, count := &t.entries[t.next], c.count
	slot := t.find(e.hash)
	if t.counters[slot].count >= count {
		return nil, 0
	}
	t.remove(slot)
	*c = counter{}
	return e, count
}

// remove frees a slot, and inserts the counters behind it anew, which find would otherwise miss.
func (t *table) remove(slot uint64) {
	t.counters[slot] = counter{}
	for i := (slot + 1) % slots; t.counters[i].count != 0; i = (i + 1) % slots {
		moved := t.counters[i]
		t.counters[i] = counter{}
		t.counters[t.find(moved.hash)] = moved
	}
}
