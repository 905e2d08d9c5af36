package accesslog

import (
	"slices"

	"github.com/cellserver/cellserver/keyspace"
)

// A callerIndex numbers callers. It uses the server's table, which loads a batch's keys side by side:
// among a million callers, the cache misses of a map take as long as all parsing.
type callerIndex struct {
	hasher keyspace.Hasher
	table  *keyspace.Table // has each index plus 1, since at the time 0 a value of 0 has expired
	loader keyspace.Preload
}

func newCallerIndex() *callerIndex {
	hasher := keyspace.NewHasher()
	return &callerIndex{hasher: hasher, table: keyspace.New(hasher.Sum)}
}

// preload prepares entries for findOrAdd.
func (x *callerIndex) preload(batch []entry) {
	for part := range slices.Chunk(batch, keyspace.PreloadKeys) {
		for i := range part {
			e := &part[i]
			e.hash = x.hasher.Sum(e.caller)
			x.loader.Add(x.table, e.hash, e.caller)
		}
		x.loader.Run(0)
	}
}

// findOrAdd returns the index of an entry's caller, which for a new one is next.
func (x *callerIndex) findOrAdd(e *entry, next int) int {
	if stored := x.table.Find(e.hash, e.caller); stored != nil {
		return int(*stored - 1)
	}
	x.table.Insert(e.hash, e.caller, int64(next)+1, 0)
	return next
}
