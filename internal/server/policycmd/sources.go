package policycmd

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file finds the counters whose usage a limit takes over. Each rule has a key of its own, and the engine finds those of the
// same limit at once.

// A source is a counter that a limit had under another rule.
type source struct {
	key     engine.Key
	suffix  string // of the key
	counter []byte // as a ticket names it
	limit   gcra.Limit
	count   policy.Count
	emptyAt int64 // Unix ns
	stays   bool  // it is parked
}

// siblings is the memory in which a worker lists the keys of one limit.
type siblings struct {
	text    []byte
	keys    [][]byte
	sources []source
}

// keysOf returns the live keys that a limit has under any rule. They are valid until the next call.
func (w *worker) keysOf(key *engine.Key, isWindow bool) [][]byte {
	s := &w.siblings
	s.text, s.keys = s.text[:0], s.keys[:0]
	w.shard.Engine().EachSibling(key, isWindow, func(sibling []byte) {
		s.text = append(s.text, sibling...)
		s.keys = append(s.keys, s.text[len(s.text)-len(sibling):])
	})
	return s.keys
}

// sources returns the counters whose usage belongs in the limit's own, and the fullest of them, or nil.
func (m *mover) sources(c *change) (all []source, fullest *source) {
	all = m.worker.siblings.sources[:0]
	for _, key := range m.worker.keysOf(&c.key, c.to.Rule.Window) {
		// A key can have the same hash by chance.
		if bytes.Equal(key, c.key.Bytes) || !bytes.HasPrefix(key, c.key.Bytes[:len(m.prefix.Bytes)+len(c.to.Stem())]) {
			continue
		}
		if s, ok := m.read(c, key); ok {
			all = append(all, s)
		}
	}
	m.worker.siblings.sources = all
	if len(all) == 0 {
		return nil, nil
	}
	slices.SortFunc(all, func(a, b source) int { // the order in the table differs after a restart
		return cmp.Or(cmp.Compare(b.count.Used, a.count.Used), policy.CompareLengths(&b.limit, &a.limit), cmp.Compare(a.suffix, b.suffix))
	})
	return all, &all[0]
}

// read returns a sibling of the limit's key as a source, unless it is none.
func (m *mover) read(c *change, key []byte) (s source, ok bool) {
	s.key, s.counter = engine.Key{DB: c.key.DB, Hash: c.key.Hash, Bytes: key}, key[len(m.prefix.Bytes)+len(":")+len(c.policy.Name):]
	limit := m.Resolver.OfCounter(s.counter)
	if limit == nil || !policy.TakesUsage(limit, &c.to.Arguments) {
		return s, false
	}
	suffix, allowance, at := string(key[len(m.prefix.Bytes):]), c.to.Rule.Count, c.at
	wasInForce := c.from != nil && suffix == c.from.KeySuffix
	switch {
	case wasInForce:
		allowance = c.from.Rule.Count
	case m.as.IsParked(suffix): // it returns with any rule of its own length
		if c.from == nil || policy.CompareLengths(limit, &c.to.Arguments) != 0 {
			return s, false
		}
	case c.from == nil && m.IsFormer(c.to, c.terms, suffix):
		if edit := c.to.Edit; edit.At < at && m.mayDateFrom(edit, &s.key, limit) {
			at = edit.At
		}
	case m.MayBeNamed(c.policy, c.to, c.terms, suffix, limit):
		return s, false
	}
	s.suffix, s.limit, s.count = suffix, *limit, policy.Count{Calendar: limit.Calendar, Allowance: allowance, At: at}
	if !wasInForce && m.as.BeganAnew(cmp.Or(c.from, c.to)) {
		return s, c.from != nil // it has no usage to give, and only a further change removes it
	}
	if limit.Calendar != nil { // a count tells a large usage from an end that the zone data has moved
		s.limit.Count = min(allowance, int64(calendar.Shortest(limit.Calendar.Period)))
		s.limit.Calendar = m.as.CalendarOf(c.to, suffix, limit.Calendar)
	}
	standing, tatNanos, err := m.engine.Standing(&s.key, &s.limit)
	if s.emptyAt = m.Now + int64(standing.FullNanos); !limit.Window {
		standing, _ = s.limit.Standing(tatNanos, at)
	}
	s.count.Used = usedOf(standing)
	return s, err == nil
}

// mayDateFrom reports whether a counter can have gone unwritten since an edit. A former master that got the edit later may
// have written it since.
func (m *mover) mayDateFrom(edit policy.Edit, key *engine.Key, limit *gcra.Limit) bool {
	if limit.Window {
		return limit.Kind != gcra.Fixed || limitstate.InOneWindow(limit, edit.At, m.Now)
	}
	_, tatNanos, _ := m.engine.Standing(key, limit) // read meets any error again
	then, _ := edit.Former.Arguments.Standing(tatNanos, edit.At)
	return then.Owed == 0
}
