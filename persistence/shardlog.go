package persistence

import (
	"slices"

	"github.com/cellserver/cellserver/internal/eviction"
)

// A ShardLog carries one shard's effects to a log: it is a sink that collects them until the log wants them. It belongs to the
// shard's owner.
//
// Emptying a database, or swapping it with another, is one step over all shards. The log has one record for that, which the
// first shard's sink writes. So the first shard is called last: by then, the other shards' earlier effects are in the log, or
// void.
type ShardLog struct {
	log   *Log
	own   Batch
	batch *Batch // own, or that of the sink that this one is joined to
	first bool
	level *eviction.Level
}

// Shard returns a new sink for the effects of a shard. Exactly one shard must be the first.
func (l *Log) Shard(first bool) *ShardLog {
	s := &ShardLog{log: l, first: first, level: new(eviction.Level)}
	s.batch = &s.own
	return s
}

// ReadLevelsFrom is how the engine that the sink is attached to tells it the level of each key.
func (s *ShardLog) ReadLevelsFrom(level *eviction.Level) { s.level = level }

// Set records that the key has this TAT. The hash is any function of the key's bytes.
func (s *ShardLog) Set(db int, hash uint64, key []byte, tatNanos int64) {
	s.batch.level = *s.level
	s.batch.Set(db, hash, key, tatNanos)
}

// SetString records that the key has this value and expiry: see [Batch.SetString].
func (s *ShardLog) SetString(db int, hash uint64, key, value []byte, expiryMillis int64) {
	s.batch.level = *s.level
	s.batch.SetString(db, hash, key, value, expiryMillis)
}

// Delete records that the key is gone.
func (s *ShardLog) Delete(db int, hash uint64, key []byte) { s.batch.Delete(db, hash, key) }

// Flush records that a database is emptied.
func (s *ShardLog) Flush(db int) {
	s.batch.Flush(db)
	if s.first {
		s.log.flushDatabase(db)
	}
}

// Swap records that two databases are swapped. A rewrite that has not reached Finish is useless after that.
func (s *ShardLog) Swap(a, b int) {
	s.Append()
	if s.first {
		s.log.swapDatabases(a, b)
	}
}

// Collect gives the log what was collected, if the policy wants that now. It must be called at the end of each pass that may
// have had effects, and at least every 100 ms. It returns the log's position after the effects, or 0 if there was nothing to
// give.
func (s *ShardLog) Collect(nowNanos int64) (position uint64) {
	return s.log.Collect(s.batch, nowNanos)
}

// AppendTogether gives the log what several shards have collected in a step over all of them. It
// is written as one block, so a crash leaves all of it or none, unless it exceeds 256 KiB.
func AppendTogether(shards []*ShardLog, nowNanos int64) {
	l := shards[0].log
	if !slices.ContainsFunc(shards, func(s *ShardLog) bool { return s.batch.Len() > 0 }) {
		return
	}
	l.tell(nowNanos)
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.appended
	for _, s := range shards {
		if s.log == l { // the others are about to change logs, and give theirs to Collect
			l.take(s.batch, l.appended > before)
		}
	}
}

// Join runs steps over several shards, whose sinks meanwhile collect as one. So the log gets the effects in the
// order of the steps and not shard by shard, and Append on any of the sinks ends a step for all. The log has
// all effects when Join returns. No step may change the sinks' log.
func Join(shards []*ShardLog, nowNanos int64, steps func()) {
	AppendTogether(shards, nowNanos) // what was before
	for _, s := range shards {
		if s.log == shards[0].log { // see AppendTogether
			s.batch = &shards[0].own
		}
	}
	steps()
	for _, s := range shards {
		s.batch = &s.own
	}
	AppendTogether(shards, nowNanos)
}

// SharedBytes bounds what steps collect together. One that begins below it is as safe as in a block of its own.
const SharedBytes = 32 << 10

// Collected returns about how many bytes the log has yet to get.
func (s *ShardLog) Collected() int { return s.batch.bytes() }

// Append gives the log everything collected, at once, and returns the log's position after it.
func (s *ShardLog) Append() (position uint64) { return s.log.Append(s.batch) }

// FlushIfFull has the log write what was collected if that is a megabyte or so, and waits for it. It
// bounds the memory of a caller that has very many effects in one pass.
func (s *ShardLog) FlushIfFull() {
	if s.batch.isFull() {
		s.Append()
		s.log.Flush()
	}
}
