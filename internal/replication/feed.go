package replication

import (
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/persistence"
)

// A Feed collects the changes of one shard for a stream. It is a sink of its engine, and belongs to the shard's user.
//
// Emptying a database, or swapping it with another, is one step over all shards, whose feeds are joined then. The stream has one
// command for that, which the first shard's feed writes.
type Feed struct {
	stream *Stream
	first  bool
	level  *eviction.Level
	own    persistence.Commands
	into   *persistence.Commands // own, or that of the feed that this one is joined to
	atOnce bool                  // replicas must make all changes in own at once
}

// Feed returns a new feed for a shard. Exactly one shard must be the first.
func (s *Stream) Feed(first bool) *Feed {
	f := &Feed{stream: s, first: first, level: new(eviction.Level)}
	f.own.Reset()
	f.into = &f.own
	return f
}

// ReadLevelsFrom is how the engine that the feed is attached to tells it the level of each key.
func (f *Feed) ReadLevelsFrom(level *eviction.Level) { f.level = level }

// Set says that the key has this TAT.
func (f *Feed) Set(db int, _ uint64, key []byte, tatNanos int64) {
	f.into.Level = *f.level
	f.into.Set(db, key, tatNanos)
}

// SetString says that the key has this value, and an expiry in Unix milliseconds or
// persistence.NoExpiry.
func (f *Feed) SetString(db int, _ uint64, key, value []byte, expiryMillis int64) {
	f.into.Level = *f.level
	f.into.SetString(db, key, value, expiryMillis)
}

// Delete says that the key is gone.
func (f *Feed) Delete(db int, _ uint64, key []byte) { f.into.Delete(db, key) }

// Reclaimed says that the shard has forgotten a key that was dead. Replicas that expire keys by themselves need not hear of it.
func (f *Feed) Reclaimed(db int, key []byte) { f.into.Delete(db, key) }

// Flush says that a database is emptied.
func (f *Feed) Flush(db int) {
	if f.first {
		f.into.Flush(db)
	}
}

// Swap says that two databases are swapped.
func (f *Feed) Swap(a, b int) {
	if f.first {
		f.into.Swap(a, b)
	}
}

// Tell adds a command that changes no key but has its place among the changes, such as PUBLISH.
func (f *Feed) Tell(words [][]byte) { f.into.Add(words) }

// AtOnce has replicas make everything that is collected until the next HandOver all at once.
func (f *Feed) AtOnce() { f.atOnce = true }

// HandOver puts what was collected into the stream. It returns the offset after that, or 0 if there was nothing.
func (f *Feed) HandOver() (offset int64) {
	atOnce := f.atOnce
	f.atOnce = false
	switch {
	case f.own.Count == 0:
		return 0
	case atOnce:
		return f.stream.AppendStep(&f.own)
	}
	return f.stream.Append(&f.own)
}

// Step puts the changes that step makes into the stream as one transaction. The feeds are those of the shards that it uses. It
// returns the offset after them, or 0 if there were none.
func Step(feeds []*Feed, step func()) (offset int64) {
	for _, f := range feeds {
		f.HandOver() // what was before
		f.into = &feeds[0].own
	}
	step()
	for _, f := range feeds {
		f.into = &f.own
	}
	if changes := &feeds[0].own; changes.Count > 0 {
		return feeds[0].stream.AppendStep(changes)
	}
	return 0
}
