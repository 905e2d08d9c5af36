package shard

import (
	"bytes"
	"iter"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file finds the keys of a cluster's slots.

// EachInSlot calls visit for the live keys of a slot until that returns false. The bytes of key
// and value are good until visit returns. The caller must have the slot's shard.
func (s *Set) EachInSlot(number int, visit func(key []byte, v engine.Value) bool) {
	e := s.shards[s.OfSlot(number)].Engine()
	cursor, end := keyspace.CursorsOfSlot(number)
	for goesOn := true; goesOn; goesOn = goesOn && cursor != 0 && cursor < end {
		cursor = e.ScanSegmentValues(0, cursor, func(key []byte, v engine.Value) {
			if goesOn && slot.Of(key) == number {
				goesOn = visit(key, v)
			}
		})
	}
}

// A KeyValue is a key with its value, of either kind.
type KeyValue struct {
	Key   engine.Key
	Value engine.Value
}

const (
	// segmentsAtOnce is how many segments of a table are searched between two passes of a loop: up to 4,000 keys, which take some 0.2 ms.
	segmentsAtOnce = 4
	// copiedAtOnce is how many bytes of values end that search early.
	copiedAtOnce = 256 << 10
)

// InSlots returns the live keys of slots, in pieces that are each of one shard. use calls look where the numbered shard may be used, and
// returns when that is done. Keys that are born meanwhile may be missing. A piece is good until the next one; its bytes stay good.
func (s *Set) InSlots(slots []int, use func(shard int, look func()) error) iter.Seq2[[]KeyValue, error] {
	type region struct {
		shard    int
		from, to uint64
	}
	regions := make(map[region]int32) // many slots have the same one, which is searched once
	// A segment may reach into later regions, so each takes only the keys of its own slots.
	regionOf := make([]int32, slot.Count) // 0 for a slot that is not wanted
	for _, i := range slots {
		r := region{shard: s.OfSlot(i)}
		r.from, r.to = keyspace.CursorsOfSlot(i)
		if regions[r] == 0 {
			regions[r] = int32(len(regions) + 1)
		}
		regionOf[i] = regions[r]
	}
	return func(yield func([]KeyValue, error) bool) {
		var piece []KeyValue
		for r, number := range regions {
			for cursor := r.from; cursor < r.to; {
				piece = piece[:0]
				err := use(r.shard, func() {
					for n, copied := 0, 0; n < segmentsAtOnce && copied < copiedAtOnce && cursor < r.to; n++ {
						cursor = s.shards[r.shard].Engine().ScanSegmentValues(0, cursor, func(key []byte, v engine.Value) {
							if regionOf[slot.Of(key)] == number {
								piece = append(piece, KeyValue{s.Key(0, bytes.Clone(key)), v.Clone()})
								copied += len(v.Bytes)
							}
						})
						if cursor == 0 {
							cursor = r.to // the last region ends with the table
						}
					}
				})
				if !yield(piece, err) || err != nil {
					return
				}
			}
		}
	}
}
