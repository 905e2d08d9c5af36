package shard

import (
	"errors"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// A Sink applies to a set what files or a master say. It is a persistence.Sink. The caller must have all shards.
type Sink struct {
	*Set
	PutBackNanos int64 // how much earlier all times are here than in the loaded files
	LimitsOnly   bool  // of the strings that are not TATs, only the states of limits are kept

	PutBackFromNanos int64 // with PutBackNanos, the present by the files' clock

	digits [19]byte // of the last TAT that LookupString has returned
	level  eviction.Level
}

// A Load is a keyspace being loaded: a set of shards that nothing else uses yet. Once it is complete, the live set gets its keys,
// either by TakeOver at a start, or by Adopt.
type Load struct {
	Sink
	staged *staged // nil unless entries are held back, or about to be
}

// NewLoad returns an empty Load for the set.
func (s *Set) NewLoad() *Load {
	loaded := newSet(s.hasher, len(s.shards))
	loaded.KeepLongLimits(s.keepsLong.Load())
	return &Load{Sink: Sink{Set: loaded}}
}

// TakeOver makes the shard serve the loaded keys instead of those that it had. It must not have a log yet.
func (s *Shard) TakeOver(l *Load) {
	s.engine = l.shards[s.index].engine
	s.engine.KeepLongLimits(s.set.keepsLong.Load())
}

// Adopt replaces all keys by the loaded ones. The log has to begin anew: see persistence.Log.StartOver. The caller must have all shards, and
// call Discard later, which gives back the memory of the old keys.
func (s *Set) Adopt(l *Load) {
	for i, shard := range slices.Backward(s.shards) { // the first shard comes last: see persistence.ShardLog
		shard.Engine().Adopt(l.shards[i].engine)
	}
}

// UsedBytes returns how much memory the loaded entries use, as maxmemory counts it.
func (l *Load) UsedBytes() (bytes int64) {
	if l.staged != nil {
		bytes = int64(l.staged.area.Bytes())
	}
	for _, shard := range l.shards {
		bytes += int64(shard.engine.UsedBytes())
	}
	return bytes
}

// EvictTo evicts loaded keys until the rest use at most that many bytes, or only spared ones are left.
func (l *Load) EvictTo(bytes int64, order engine.Order) {
	l.evictTo(bytes, order, (*engine.Engine).Evict, func(e *engine.Engine) int {
		spared, _ := e.SparedBytes()
		return e.UsedBytes() - spared
	})
}

// EvictExpiringTo is EvictTo among the keys that have an expiry.
func (l *Load) EvictExpiringTo(bytes int64, order engine.Order) {
	l.evictTo(bytes, order, (*engine.Engine).EvictExpiring, func(e *engine.Engine) int {
		_, spared := e.SparedBytes()
		return e.UsedBytes() - spared
	})
}

func (l *Load) evictTo(
	bytes int64, order engine.Order, evict func(*engine.Engine, engine.Order) (int, bool), evictable func(*engine.Engine) int,
) {
	for more := l.UsedBytes() > bytes; more; { // eviction chooses among all keys
		more = l.StoreStaged()
	}
	for l.UsedBytes() > bytes {
		if !l.keepsLong.Load() && l.evictTickets(evictable) {
			continue
		}
		fullest := slices.MaxFunc(l.shards, func(a, b *Shard) int { return evictable(a.engine) - evictable(b.engine) })
		if freed, more := evict(fullest.engine, order); freed == 0 && !more {
			return
		}
	}
}

// evictTickets evicts some from the shard that has the most, unless tickets are within their share.
func (l *Load) evictTickets(evictable func(*engine.Engine) int) bool {
	var open, settled, others, most int
	var fullest *engine.Engine
	for _, s := range l.shards {
		ownOpen, ownSettled := s.engine.TicketBytes()
		open, settled, others = open+ownOpen, settled+ownSettled, others+evictable(s.engine)
		if ownOpen+ownSettled > most {
			fullest, most = s.engine, ownOpen+ownSettled
		}
	}
	if fullest == nil || !engine.TicketsGoFirst(int64(open), int64(settled), int64(others)) {
		return false
	}
	fullest.EvictTickets()
	return true
}

// Discard gives back the memory of a Load that is not needed any more. Waiting for the garbage collector could take minutes, since it
// does not see that memory.
func (l *Load) Discard() {
	if l.staged != nil {
		l.staged.area.Clear()
		l.staged = nil
	}
	for _, shard := range l.shards {
		for db := range engine.Databases {
			shard.engine.Flush(db)
		}
		for more := true; more; {
			more = shard.engine.Sweep(true)
		}
	}
}

// Advance tells all shards the time, in Unix nanoseconds.
func (s *Set) Advance(nowNanos int64) {
	for _, shard := range s.shards {
		shard.Engine().Advance(nowNanos)
	}
}

func (s *Sink) find(db int, bytes []byte) (*engine.Engine, engine.Key) {
	key := s.Key(db, bytes)
	return s.EngineOf(key), key
}

// Preload loads the memory that storing the keys will need. It changes nothing.
func (s *Sink) Preload(db int, keys [][]byte) {
	for _, bytes := range keys {
		key := engine.Key{DB: db, Hash: s.Hash(bytes), Bytes: bytes}
		s.shards[s.OfHash(key.Hash)].Engine().Announce(&key)
	}
	for _, shard := range s.shards {
		shard.Engine().Preload()
	}
}

// SetLevel gives the level of the keys that are stored until the next call.
func (s *Sink) SetLevel(level eviction.Level) { s.level = level }

// Store gives a key a TAT.
func (s *Sink) Store(db int, bytes []byte, tatNanos int64) {
	e, key := s.find(db, bytes)
	e.StoreLeveled(key, s.putBack(bytes, tatNanos), s.level)
}

// KeepsString reports whether a value that is not a TAT is kept.
func (s *Sink) KeepsString(value []byte) bool {
	return !s.LimitsOnly || limitstate.KindOf(value) != limitstate.None
}

// StoreString gives a key a value that is not a TAT, and an expiry in Unix milliseconds or
// engine.NoExpiry.
func (s *Sink) StoreString(db int, bytes, value []byte, expiryMillis int64) {
	s.storeString(s.Key(db, bytes), value, expiryMillis, s.level)
}

func (s *Sink) storeString(key engine.Key, value []byte, expiryMillis int64, level eviction.Level) {
	if s.PutBackNanos > 0 {
		value = limitstate.PutBack(value, s.PutBackNanos)
	}
	if expiryMillis != engine.NoExpiry {
		expiryMillis -= s.putBackMillis()
	}
	s.EngineOf(key).StoreVerbatimLeveled(key, value, expiryMillis, level)
}

// putBackMillis is rounded down, so that no key ends before its state does.
func (s *Sink) putBackMillis() int64 { return time.Duration(s.PutBackNanos).Milliseconds() }

// LookupString returns the value and the expiry of a live key of either kind. The value is valid
// until the next call.
func (s *Sink) LookupString(db int, bytes []byte) (value []byte, expiryMillis int64, found bool) {
	e, key := s.find(db, bytes)
	v, found := e.PeekValue(key)
	switch {
	case v.IsTAT():
		v = engine.TATValue(v.TATNanos + s.PutBackNanos)
		v.Bytes = v.AppendText(s.digits[:0])
	case v.ExpiryMillis != engine.NoExpiry:
		v.ExpiryMillis += s.putBackMillis()
	}
	return v.Bytes, v.ExpiryMillis, found
}

// Delete removes a key.
func (s *Sink) Delete(db int, bytes []byte) {
	e, key := s.find(db, bytes)
	e.DeleteCopy(key)
}

// Throttle applies a call that a Redis with redis-cell has logged, as of the time when the call was made.
func (s *Sink) Throttle(db int, bytes []byte, limit *gcra.Limit, quantity, atNanos int64) {
	e, key := s.find(db, bytes)
	e.Advance(atNanos - s.PutBackNanos)
	var decision gcra.Decision
	// A call that was refused then changes nothing now. But redis-cell overwrites a small number.
	if err := e.Throttle(&key, limit, quantity, &decision); errors.Is(err, engine.ErrWrongType) {
		e.Delete(key)
		_ = e.Throttle(&key, limit, quantity, &decision)
	}
}
