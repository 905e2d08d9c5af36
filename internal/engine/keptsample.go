package engine

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file finds out what takes the memory that KeepLongLimits keeps, so that the operator can be told.

const (
	// A table's sample has up to keptPlaceKeys keys from each of keptPlaces places. That tells a share to a few hundredths.
	// In a cluster, a table is ordered by hash slot, so one place could show only one tenant.
	keptPlaces, keptPlaceKeys = 4, 64
	// keptPlaceSegments is how many segments a place may pass that have no kept key, like those of another node's slots.
	keptPlaceSegments = 16
	// A table is left out if it has less than one in so many of the shard's kept bytes.
	leastKeptShare = 32
	// keptNameBytes is more of a key than its pattern shows.
	keptNameBytes = 512
)

// A KeptSample stands for the kept keys of one shard. It refers to no engine, so any goroutine may read it.
type KeptSample []keptKey

// A keptKey has its kind, or else its name, whose pattern depends on the other keys.
type keptKey struct {
	kind  string
	name  []byte
	bytes float64 // that it stands for
}

// SampleKept reads a few segments of each large table, which takes about as long as a few steps of Evict.
func (e *Engine) SampleKept() (sample KeptSample) {
	least := e.keptBytes() / leastKeptShare
	for db, table := range e.databases {
		if kept := table.UnmarkedBytes(); kept > least {
			sample = append(sample, e.sampleKeptTable(keyspace.Both{Table: table}.ScanSegment, table.VisitedUse, kept)...)
		}
		if strings := e.strings[db]; strings != nil && strings.UnmarkedBytes() > least {
			sample = append(sample, e.sampleKeptTable(strings.ScanSegment, strings.VisitedUse, strings.UnmarkedBytes())...)
		}
	}
	return sample
}

// sampleKeptTable never takes a key twice. Its name would then seem to be a prefix that many keys share, and be shown.
func (e *Engine) sampleKeptTable(scan func(uint64, keyspace.Visitor) uint64, visitedUse func() keyspace.Use, keptBytes int) (sample KeptSample) {
	var sampledBytes float64
	var cursor uint64
	for place := range keptPlaces {
		from, _ := keyspace.CursorsOfSlot(slot.Count / keptPlaces * place)
		cursor = max(cursor, from)
		before := len(sample)
		for range keptPlaceSegments {
			cursor = scan(cursor, func(key []byte, deadline int64, data []byte) {
				if len(sample) < before+keptPlaceKeys && visitedUse() == 0 {
					sample = append(sample, e.keptKeyOf(key, deadline, data))
					sampledBytes += sample[len(sample)-1].bytes
				}
			})
			if cursor == 0 || len(sample) > before {
				break
			}
		}
		if cursor == 0 {
			break
		}
	}
	for i := range sample {
		sample[i].bytes *= float64(keptBytes) / sampledBytes
	}
	return sample
}

func (e *Engine) keptKeyOf(key []byte, deadline int64, data []byte) keptKey {
	k := keptKey{bytes: float64(keyspace.EntryBytes(len(key)) + len(data))}
	switch limit, _ := limitOf(key); {
	case limit != nil:
		k.kind = e.describeGroup(key)
	case slot.IsTicket(key):
		k.kind = "tickets"
	case limitstate.IsAssignments(data):
		k.kind = "assignments"
	case deadline == keyspace.Never:
		k.kind = "keys without an expiry"
	default:
		k.name = bytes.Clone(key[:min(len(key), keptNameBytes)])
	}
	return k
}

// LargestKept names the limit or the kind of key that has most of the samples' memory, without any caller. Its share is from 0
// to 1. Without keys, the name is "".
func LargestKept(samples []KeptSample) (name string, share float64) {
	keys := slices.Concat(samples...)
	var names eviction.Sample
	names.Begin()
	for _, k := range keys {
		if k.kind == "" {
			names.Add(new(eviction.Key), k.name, int64(k.bytes), false)
		}
	}
	census := names.Finish(0)
	bytesByKind, allBytes := map[string]float64{}, 0.0
	for _, k := range keys {
		kind := k.kind
		if kind == "" {
			kind = "keys without a common prefix"
			if pattern := census.Pattern(k.name); pattern != "" {
				kind = "keys named " + pattern
			}
		}
		bytesByKind[kind] += k.bytes
		allBytes += k.bytes
	}
	if allBytes == 0 {
		return "", 0
	}
	name = slices.MaxFunc(slices.Sorted(maps.Keys(bytesByKind)), func(a, b string) int { return cmp.Compare(bytesByKind[a], bytesByKind[b]) })
	return name, bytesByKind[name] / allBytes
}
