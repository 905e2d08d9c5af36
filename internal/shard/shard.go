package shard

import (
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/persistence"
)

// A Shard is a part of the keyspace. One goroutine at a time may touch its data. In the server, that is the
// holder of its Lock or the taker of all shards: owning or borrowing it is not enough (see ownership.go).
// All methods but those of that file are for that goroutine.
type Shard struct {
	ownership
	engine         *engine.Engine
	index          int
	set            *Set
	journal        *persistence.ShardLog    // takes the changes to the log; nil: there is none
	minTTL         time.Duration            // see Set.SetMinTTL
	feed           *replication.Feed        // takes them to the replicas; nil: there are none
	expired        func(db int, key []byte) // is told of reclaimed keys; nil: nobody is
	feedsReclaimed bool                     // the replicas are told of them too
	counted        uint64                   // how many of the engine's changes the set has counted
	_              [64]byte                 // padding: other goroutines read the shard's state, which must not slow down the owner of the next shard in memory
}

// Engine returns the state machine that holds the shard's keys.
func (s *Shard) Engine() *engine.Engine {
	if invariants.Enabled {
		s.assertHeld()
	}
	return s.engine
}

// KeepIn sends the shard's changes to this log from now on, and to no other; nil: to none.
func (s *Shard) KeepIn(log *persistence.Log) {
	if s.journal != nil {
		s.Engine().Detach(s.journal)
		s.Engine().SkipShortLived(nil, 0)
		s.journal = nil
	}
	if log != nil {
		s.journal = log.Shard(s.index == 0)
		s.Engine().Attach(s.journal)
		s.Engine().SkipShortLived(s.journal, int64(s.minTTL))
	}
}

// TellReplicas sends the shard's changes into this stream from now on, and into no other; nil: into none. If the stream wants to hear of
// reclaimed keys, it is told of these too.
func (s *Shard) TellReplicas(stream *replication.Stream) {
	if s.feed != nil {
		s.feed.HandOver()
		s.Engine().Detach(s.feed)
		s.feed = nil
	}
	if stream != nil {
		s.feed = stream.Feed(s.index == 0)
		s.Engine().Attach(s.feed)
	}
	s.tellReclaimed(stream != nil && stream.TellsReclaimed())
}

// TellExpired has a function called whenever a dead key's memory is reclaimed, with the key's database; nil ends that.
func (s *Shard) TellExpired(expired func(db int, key []byte)) {
	s.expired = expired
	s.tellReclaimed(s.feedsReclaimed)
}

// tellReclaimed has the engine tell of reclaimed keys whoever wants to know.
func (s *Shard) tellReclaimed(feed bool) {
	s.feedsReclaimed = feed
	switch {
	case !feed:
		s.Engine().TellReclaimed(s.expired)
	case s.expired == nil:
		s.Engine().TellReclaimed(s.feed.Reclaimed)
	default:
		s.Engine().TellReclaimed(func(db int, key []byte) {
			s.feed.Reclaimed(db, key)
			s.expired(db, key)
		})
	}
}

// AtOnce has replicas make all changes to the shard until the next HandOver at once. It is for users of the shard that execute calls
// with several keys.
func (s *Shard) AtOnce() {
	if invariants.Enabled {
		s.assertHeld()
	}
	if s.feed != nil {
		s.feed.AtOnce()
	}
}

// Tell puts a command that changes no key into the stream for replicas, if there is one, after the shard's changes up to now.
func (s *Shard) Tell(words [][]byte) {
	if invariants.Enabled {
		s.assertHeld()
	}
	if s.feed != nil {
		s.feed.Tell(words)
	}
}

// A Position is where changes are in the log and in the stream for replicas. Each part is 0 if there is nothing to wait for.
type Position struct {
	Log    uint64
	Stream int64
}

// Include moves the position behind that of other changes.
func (p *Position) Include(other Position) {
	p.Log, p.Stream = max(p.Log, other.Log), max(p.Stream, other.Stream)
}

// HandOver gives the shard's changes to the replicas, and to the log if its policy wants them now. Each user of the shard calls it
// when it is done, before any client learns of the changes. It returns the position after them.
func (s *Shard) HandOver(nowNanos int64) (position Position) {
	if invariants.Enabled {
		s.assertHeld()
	}
	if s.journal != nil {
		position.Log = s.journal.Collect(nowNanos)
	}
	if s.feed != nil {
		position.Stream = s.feed.HandOver()
	}
	return position
}

// BeginStep keeps a crash from dividing the changes that follow, however much was changed before them. It returns
// the position after those earlier changes, if HandOver will not include them.
func (s *Shard) BeginStep() (position Position) {
	if s.journal != nil && s.journal.Collected() >= persistence.SharedBytes {
		position.Log = s.journal.Append()
	}
	return position
}

// CountChanges brings Set.Changes up to date with the shard.
func (s *Shard) CountChanges() {
	if changes := s.Engine().Stats().Changes; changes != s.counted {
		s.set.changes.Add(changes - s.counted)
		s.counted = changes
	}
}
