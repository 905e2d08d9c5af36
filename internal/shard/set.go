package shard

import (
	"slices"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
)

// A Set is a keyspace, cut into shards. New makes one.
type Set struct {
	keepsLong atomic.Bool // see KeepLongLimits
	hasher    keyspace.Hasher
	shards    []*Shard
	all       []int
	takers    line
	changes   atomic.Uint64
	others    atomic.Uint64 // see CountOtherChange
	asserts   assertions
}

// New returns an empty keyspace with that many shards, each in use by its owner.
func New(shards int) *Set {
	hasher := keyspace.NewHasher()
	if shards > 1 {
		hasher = hasher.ForShards()
	}
	return newSet(hasher, shards)
}

// NewForSlots is New for a node of a cluster. All keys of a slot are in the same shard.
func NewForSlots(shards int) *Set { return newSet(keyspace.NewHasher().ForSlots(), shards) }

// ForPolicies returns an empty keyspace like this one, in which a caller's counters of one limit have one hash, whatever
// their rules. Package policycmd needs that, and nobody else may decide on such keys: see engine.EachSibling.
func (s *Set) ForPolicies() *Set { return newSet(s.hasher.ByStem(policykey.Stem), len(s.shards)) }

// IsForPolicies reports whether the keyspace comes from ForPolicies.
func (s *Set) IsForPolicies() bool { return s.hasher.IsByStem() }

// OfSlot returns the number of the shard that has the keys of a slot.
func (s *Set) OfSlot(slot int) int { return s.OfHash(keyspace.HashOfSlot(slot)) }

func newSet(hasher keyspace.Hasher, shards int) *Set {
	s := &Set{hasher: hasher}
	for i := range shards {
		s.shards = append(s.shards, &Shard{engine: engine.New(hasher), index: i, set: s})
		s.all = append(s.all, i)
	}
	return s
}

// KeepLongLimits is the engine's method for all shards, and for later loads. The caller must have all shards.
func (s *Set) KeepLongLimits(keeps bool) {
	s.keepsLong.Store(keeps)
	for _, shard := range s.shards {
		shard.engine.KeepLongLimits(keeps)
	}
}

// Count returns the number of shards.
func (s *Set) Count() int { return len(s.shards) }

// All returns the numbers of all shards. The caller must not change them.
func (s *Set) All() []int { return s.all }

// At returns the shard with a number.
func (s *Set) At(i int) *Shard { return s.shards[i] }

// Hash returns the hash of a key, which engine.Key needs and which determines the key's shard.
func (s *Set) Hash(key []byte) uint64 { return s.hasher.Sum(key) }

// HashBeside is Hash for a key with the same hash tag as the key whose hash is sibling. After ForPolicies, key is the stem.
func (s *Set) HashBeside(sibling uint64, key []byte) uint64 { return s.hasher.SumBeside(sibling, key) }

// OfHash returns the number of the shard for keys with this hash. It maps the hash's top 16 bits evenly to the shards; an
// engine's tables use the other bits.
func (s *Set) OfHash(hash uint64) int { return int(hash >> 48 * uint64(len(s.shards)) >> 16) }

// OfKey is OfHash for a key whose hash is unknown; if there is only one shard, it does not compute the hash.
func (s *Set) OfKey(key []byte) int {
	if len(s.shards) == 1 {
		return 0
	}
	return s.OfHash(s.Hash(key))
}

// Key names an entry of a database.
func (s *Set) Key(db int, key []byte) engine.Key {
	return engine.Key{DB: db, Hash: s.Hash(key), Bytes: key}
}

// EngineOf returns the engine that holds a key. The caller must have the key's shard.
func (s *Set) EngineOf(key engine.Key) *engine.Engine { return s.shards[s.OfHash(key.Hash)].Engine() }

// Flush empties a database. The caller must have all shards.
func (s *Set) Flush(db int) {
	for _, shard := range slices.Backward(s.shards) { // the first shard comes last: see persistence.ShardLog
		shard.Engine().Flush(db)
	}
}

// Swap swaps two databases. The caller must have all shards.
func (s *Set) Swap(a, b int) {
	for _, shard := range slices.Backward(s.shards) { // the first shard comes last: see persistence.ShardLog
		shard.Engine().Swap(a, b)
	}
}

// Len returns how many entries a database holds, including dead ones that have not been swept yet. The caller must have all
// shards.
func (s *Set) Len(db int) (entries int) {
	for _, shard := range s.shards {
		entries += shard.Engine().Len(db)
	}
	return entries
}

// Changes returns the number of changes to the keyspace, as of when each shard last counted its own. Any goroutine may call it.
func (s *Set) Changes() uint64 { return s.changes.Load() }

// ExactChanges returns the current number of changes to the keyspace. The caller must have all shards.
func (s *Set) ExactChanges() (changes uint64) {
	for _, shard := range s.shards {
		changes += shard.Engine().Stats().Changes
	}
	return changes + s.others.Load()
}

// OtherChanges returns how many of the changes are from CountOtherChange, and so in no engine's count.
func (s *Set) OtherChanges() uint64 { return s.others.Load() }

// CountOtherChange counts a change to what a snapshot has besides the keys.
func (s *Set) CountOtherChange() {
	s.others.Add(1)
	s.changes.Add(1)
}

// AtOnce runs a step over the numbered shards, which the caller has, so that replicas make its changes all at once too. It returns
// the offset of the stream after them, or 0 if there are none or no replicas.
func (s *Set) AtOnce(shards []int, step func()) (offset int64) {
	if len(shards) == 0 || s.shards[shards[0]].feed == nil {
		step()
		return 0
	}
	feeds := make([]*replication.Feed, len(shards))
	for i, shard := range shards {
		feeds[i] = s.shards[shard].feed
	}
	return replication.Step(feeds, func() {
		step()
		// As in HandOver, the log gets changes before the stream does.
		s.LogTogether(shards, s.shards[shards[0]].Engine().Now())
	})
}

// LogTogether gives the log the changes of the numbered shards, which the caller has, so that a crash
// leaves all of them or none.
func (s *Set) LogTogether(shards []int, nowNanos int64) {
	if journals := s.appendJournals(make([]*persistence.ShardLog, 0, 8), shards); len(journals) > 0 {
		persistence.AppendTogether(journals, nowNanos)
	}
}

// LogAsOne runs steps on keys of the numbered shards, which the caller has, and logs their changes as those of
// one shard: in the order of the steps, and with BeginStep on any of the shards beginning one on all.
func (s *Set) LogAsOne(shards []int, nowNanos int64, steps func()) {
	if journals := s.appendJournals(make([]*persistence.ShardLog, 0, 8), shards); len(journals) > 0 {
		persistence.Join(journals, nowNanos, steps)
	} else {
		steps()
	}
}

func (s *Set) appendJournals(journals []*persistence.ShardLog, shards []int) []*persistence.ShardLog {
	for _, i := range shards {
		if journal := s.shards[i].journal; journal != nil {
			journals = append(journals, journal)
		}
	}
	return journals
}

// MayShareStep reports whether LogTogether would still keep a further step over all shards whole. The caller must have them.
func (s *Set) MayShareStep() bool {
	bytes := 0
	for _, shard := range s.shards {
		if shard.journal != nil {
			bytes += shard.journal.Collected()
		}
	}
	return bytes < persistence.SharedBytes
}

// HandOver is Shard.HandOver for all shards. The caller must have them.
func (s *Set) HandOver(nowNanos int64) {
	s.LogTogether(s.all, nowNanos)
	for _, shard := range s.shards {
		shard.HandOver(nowNanos)
	}
}

// HandOverRest gives the log at once everything that it has not received yet. The caller must have all shards.
func (s *Set) HandOverRest() {
	for _, shard := range s.shards {
		if shard.journal != nil {
			shard.journal.Append()
		}
	}
}
