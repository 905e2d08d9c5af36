package policycmd

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file moves a caller's usage to the counter of the rule that a limit has now. Each rule has a key of its own, and the
// engine finds those of the same limit at once, so nothing has to remember what the rule was.

// A mover moves the usage of one caller. It is valid during one command.
type mover struct {
	policy.Account
	service *Service
	worker  *worker
	engine  *engine.Engine
	prefix  *engine.Key
	id      []byte
	as      policy.Assignments // which it keeps up to date, but does not store

	// sparesPlans says that calls name plans, and so may still count in the counter of any line. Moving it back and forth
	// would cut a bucket to the smallest burst each time.
	sparesPlans bool
}

func (s *Service) newMover(w *worker, file *loaded, prefix *engine.Key, id []byte, as policy.Assignments) mover {
	e := w.shard.Engine()
	return mover{
		Account: policy.Account{Resolver: &w.resolver, Set: file.Set, Now: e.Now()},
		service: s, worker: w, engine: e, prefix: prefix, id: id, as: as, sparesPlans: s.PlanInCall.Load(),
	}
}

// A change is a limit whose usage may be in another counter than its own.
type change struct {
	policy *policy.Policy
	to     *policy.Limit
	key    *engine.Key   // of to
	from   *policy.Limit // until this command; nil unless the command has changed the assignments
}

// A source is a counter that a limit had under another rule.
type source struct {
	key     engine.Key
	counter []byte // as a ticket names it
	limit   gcra.Limit
	count   policy.Count
	stays   bool // calls that name a plan may still count in it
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

// sources returns the counters whose usage belongs in the limit's own, and the fullest of them, or nil. There are several only
// if an earlier release has left them, or calls have named plans.
func (m *mover) sources(c *change) (all []source, fullest *source) {
	all = m.worker.siblings.sources[:0]
	for _, key := range m.worker.keysOf(c.key, c.to.Rule.Window) {
		if bytes.Equal(key, c.key.Bytes) {
			continue
		}
		if s, ok := m.read(c, key); ok {
			all = append(all, s)
		}
	}
	m.worker.siblings.sources = all
	for i := range all {
		if fullest == nil || all[i].count.Used > fullest.count.Used {
			fullest = &all[i]
		}
	}
	return all, fullest
}

// read returns a sibling of the limit's key as a source, unless it is none.
func (m *mover) read(c *change, key []byte) (s source, ok bool) {
	if !bytes.HasPrefix(key, c.key.Bytes[:len(m.prefix.Bytes)+len(c.to.Stem())]) {
		return s, false // it has the same hash by chance
	}
	suffix := key[len(m.prefix.Bytes):]
	s.key, s.counter = engine.Key{DB: c.key.DB, Hash: c.key.Hash, Bytes: key}, suffix[len(":")+len(c.policy.Name):]
	limit := m.Resolver.OfCounter(s.counter)
	if limit == nil || limit.Window != c.to.Rule.Window {
		return s, false
	}
	// Moving a month to another billing day and back loses nothing, whereas moving it to a day would end it at midnight.
	isAsLong := limit.Calendar != nil && c.to.Rule.Calendar != nil && limit.Calendar.Period == c.to.Rule.Calendar.Period
	mayStillCount := !isAsLong && m.mayBeNamed(c) && m.IsOfLine(c.policy, m.as, suffix)
	if mayStillCount && c.from == nil {
		return s, false
	}
	s.stays = mayStillCount && limit.Window // a bucket that stayed would bring its usage back if the change is undone

	wasInForce, last := c.from != nil && string(suffix) == c.from.KeySuffix, cmp.Or(c.from, c.to)
	s.limit, s.count = *limit, policy.Count{Calendar: limit.Calendar, Allowance: last.Rule.Count, At: m.Now}
	if !wasInForce && m.as.BeganAnew(last) {
		return s, c.from != nil // it has no usage to give, and only a further change removes it
	}
	if limit.Calendar != nil { // a count tells a large usage from an end that the zone data has moved
		s.limit.Count = min(last.Rule.Count, int64(calendar.Shortest(limit.Calendar.Period)))
	}
	standing, tatNanos, err := m.engine.Standing(&s.key, &s.limit)
	if err != nil {
		return s, false
	}
	changedAt := max(last.Edit.At, m.as.LastEnd(c.to, m.Now))
	isPastChange := !wasInForce && !mayStillCount && 0 < changedAt && changedAt < m.Now
	if isPastChange && limitstate.MayDateFrom(&s.limit, changedAt, m.Now, m.Now+int64(standing.FullNanos)) {
		if s.count.At = changedAt; !limit.Window {
			standing, _ = s.limit.Standing(tatNanos, changedAt)
		}
	}
	s.count.Used = usedOf(standing)
	return s, true
}

// mayBeNamed reports whether the caller's calls can choose among the rules of the limit by naming a plan.
func (m *mover) mayBeNamed(c *change) bool {
	return m.sparesPlans && !c.to.IsOverride && !m.Resolver.Choose(m.Set, c.policy, nil, m.as, m.Now).PlanAssigned
}

// move gives a limit the usage that it has under other rules, and removes their counters.
func (m *mover) move(c *change) {
	all, fullest := m.sources(c)
	if fullest == nil {
		return
	}
	var used int64
	if m.as = m.as.WithOneCounter(c.to); fullest.count.Used > 0 {
		m.as, used = m.Carry(m.as, fullest.count, c.to)
	}
	m.write(func() {
		m.book(c, used, fullest.count.At) // first, so that a crash in between loses nothing
		for i := range all {
			if !all[i].stays {
				m.engine.Delete(all[i].key)
			}
			m.moveHolds(c, &all[i], used)
		}
	})
}

// cut leaves a bucket with no more usage than its burst, as of the time at which that was lowered.
func (m *mover) cut(c *change, at int64) {
	own := source{key: *c.key, counter: c.to.Counter, limit: c.to.Arguments}
	standing, _, err := m.engine.Standing(&own.key, &own.limit)
	if err != nil || standing.Owed == 0 {
		return
	}
	own.count.Used = usedOf(standing)
	m.write(func() {
		m.engine.Delete(own.key)
		m.book(c, standing.Limit, at)
		m.moveHolds(c, &own, standing.Limit)
	})
}

// write runs writes that need no room on a full server, since they replace a key, and that the AOF must not skip.
func (m *mover) write(writes func()) {
	m.engine.Treat(engine.Excused|engine.Durable, writes)
}

// book raises the limit's own counter to what is left of tokens that were used at that time.
func (m *mover) book(c *change, used, at int64) {
	r := engine.Request{Key: *c.key, Limit: c.to.Arguments}
	own, _, _ := m.engine.Standing(&r.Key, &r.Limit) // a value of another type fails the next call
	if further := used - usedOf(own); further > 0 {
		m.engine.NoteKey(&r.Key)
		m.engine.Treat(engine.Uncounted, func() { debit(m.engine, &r, further, time.Duration(m.Now-at), new(gcra.Decision)) })
	}
}

// moveHolds lets the caller's open tickets settle in the limit's own counter, which has taken so many tokens from a source.
func (m *mover) moveHolds(c *change, s *source, taken int64) {
	if m.engine.OpenTickets() == 0 {
		return
	}
	own, _, _ := m.engine.Standing(c.key, &c.to.Arguments)
	move := limitstate.Move{From: &s.limit, To: &c.to.Arguments, End: m.Now + int64(own.FullNanos)}
	if taken == 0 {
		move.Dropped = math.MaxInt64
	} else if !s.limit.Window {
		move.Dropped = max(0, s.count.Used-taken)
	}
	m.service.rewriteHolds(m.engine, m.prefix, m.id, c.policy.Name, func(h *limitstate.Hold, atNanos int64) (remains bool) {
		if !bytes.Equal(h.Counter, s.counter) {
			return true
		}
		h.Counter = c.to.Counter
		return h.Follow(&move, atNanos, m.Now)
	})
}
