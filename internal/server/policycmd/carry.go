package policycmd

import (
	"bytes"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file moves a caller's usage to the counter of the rule that a limit has now. It reads only the caller's keys, the
// policies in force and the time.

// A mover moves the usage of one caller. It is valid during one command.
type mover struct {
	policy.Account
	service *Service
	worker  *worker
	engine  *engine.Engine
	prefix  *engine.Key
	id      []byte
	as      policy.Assignments // which it keeps up to date, but does not store
	parked  []string           // the suffixes of the counters that it has parked
}

func (s *Service) newMover(w *worker, file *loaded, prefix *engine.Key, id []byte, as policy.Assignments) mover {
	e := w.shard.Engine()
	return mover{
		Account: policy.Account{Resolver: &w.resolver, Set: file.Set, Now: e.Now()},
		service: s, worker: w, engine: e, prefix: prefix, id: id, as: as,
	}
}

// A change is a limit whose usage may be in another counter than its own.
type change struct {
	policy *policy.Policy
	from   *policy.Limit // nil unless the assignments have changed
	to     *policy.Limit
	terms  policy.Assignments // under which to applies
	key    engine.Key         // of to
	at     int64              // when the assignments changed, or else the latest time at which the rule did, in Unix ns
}

// moveAll moves the usage of every limit whose rule differs between two sets of assignments, as of that time.
func (m *mover) moveAll(before, after policy.Assignments, at int64) {
	keyOf := func(l *policy.Limit) engine.Key { return m.service.counterKey(m.prefix, l.KeySuffix) }
	hasUsage := func(l *policy.Limit) bool { return len(m.worker.keysOf(new(keyOf(l)), l.Rule.Window)) > 0 }
	m.EachChange(before, after, hasUsage, func(p *policy.Policy, from, to *policy.Limit) {
		if key := keyOf(from); !m.engine.Live(key) { // an edit of the file may have come first
			m.move(&change{policy: p, to: from, terms: before, key: key, at: at})
		}
		m.move(&change{policy: p, from: from, to: to, terms: after, key: keyOf(to), at: at})
	})
}

// move gives a limit the usage that it has under other rules. Their counters go, unless it cannot hold all that they have.
func (m *mover) move(c *change) {
	isLowered := c.from != nil && c.from.KeySuffix == c.to.KeySuffix && c.to.Rule.Burst < c.from.Rule.Burst
	if !c.to.Rule.Window && (isLowered || m.as.IsParked(c.to.KeySuffix)) {
		m.setAside(c)
	}
	m.as = m.as.Unpark(c.to.KeySuffix)
	all, fullest := m.sources(c)
	if fullest != nil && fullest.count.Used > 0 {
		m.as, c.to = m.KeepMonth(m.as, fullest.limit.Calendar, m.Now, c.to)
	} else if c.from != nil {
		m.as, c.to = m.KeepMonth(m.as, m.as.CalendarOf(c.to, c.from.KeySuffix, c.from.Rule.Calendar), c.at, c.to)
	}
	if fullest == nil {
		return
	}
	var used int64
	if m.as = m.as.WithOneCounter(c.to); fullest.count.Used > 0 {
		m.as, used = m.Carry(m.as, fullest.count, c.to)
	}
	m.write(func() {
		if !m.book(&c.key, c.to, used, fullest.count.At) { // first, so that a crash in between loses nothing
			fullest = nil
		}
		for i := range all {
			s := &all[i]
			if s.stays = policy.Outlasts(&s.limit, s.count.Used, c.to); s.stays {
				m.as, m.parked = m.as.Park(s.suffix, s.emptyAt), append(m.parked, s.suffix)
			} else {
				m.as = m.as.Unpark(s.suffix)
				m.engine.Delete(s.key)
			}
		}
		m.moveHolds(c, all, fullest, used)
	})
}

// setAside moves a bucket out of its key if it has used more than its new burst, so that it is a source like any other.
func (m *mover) setAside(c *change) {
	_, tatNanos, err := m.engine.Standing(&c.key, &c.to.Arguments)
	then, _ := c.to.Arguments.Standing(tatNanos, c.at)
	if err != nil || then.Owed == 0 {
		return
	}
	aside := change{policy: c.policy, to: c.to.Aside()}
	aside.key, m.as = m.service.counterKey(m.prefix, aside.to.KeySuffix), m.as.Unpark(aside.to.KeySuffix)
	own := []source{{counter: c.to.Counter, limit: c.to.Arguments, count: policy.Count{Used: usedOf(then), At: c.at}}}
	m.write(func() {
		booked := &own[0]
		if !m.book(&aside.key, aside.to, usedOf(then), c.at) {
			booked = nil
		}
		m.engine.Delete(c.key)
		m.moveHolds(&aside, own, booked, usedOf(then))
	})
}

// write runs writes that need no room on a full server, since they replace a key, and that the AOF must not skip.
func (m *mover) write(writes func()) {
	m.engine.Treat(engine.Excused|engine.Durable, writes)
}

// book raises a limit's counter to what is left of tokens that were used at that time. It returns false if the counter has more.
func (m *mover) book(key *engine.Key, l *policy.Limit, used, at int64) (isBooked bool) {
	r := engine.Request{Key: *key, Limit: l.Arguments}
	if !l.Rule.Window {
		return m.engine.RaiseBucket(&r.Key, &r.Limit, used, at)
	}
	age := time.Duration(m.Now - at)
	if l.Rule.Kind == gcra.Fixed {
		age = noAge // Carry has found that the count goes on
	}
	own, _, _ := m.engine.Standing(&r.Key, &r.Limit) // a value of another type fails the next call
	further := used - usedOf(own)
	if further > 0 {
		m.engine.NoteKey(&r.Key)
		m.engine.Treat(engine.Uncounted, func() { debit(m.engine, &r, further, age, new(gcra.Decision)) })
	}
	return further > 0
}

// moveHolds lets the caller's open tickets settle in each counter that has their tokens, and in no other. booked is the source
// of which the limit's own counter has taken so many tokens in the place of its own, or nil.
func (m *mover) moveHolds(c *change, sources []source, booked *source, taken int64) {
	if m.engine.OpenTickets() == 0 {
		return
	}
	move, movedAt := limitstate.Move{To: &c.to.Arguments}, m.Now
	if booked != nil {
		own, _, _ := m.engine.Standing(&c.key, move.To)
		if move.From, move.End = &booked.limit, m.Now+int64(own.FullNanos); !c.to.Rule.Window {
			move.Dropped, movedAt = booked.count.Used-taken, booked.count.At
		}
	}
	m.service.rewriteHolds(m.engine, m.prefix, m.id, c.policy.Name, func(holds []limitstate.Hold, h limitstate.Hold, at int64) []limitstate.Hold {
		i := slices.IndexFunc(sources, func(s source) bool { return bytes.Equal(h.Counter, s.counter) })
		switch isOwn := bytes.Equal(h.Counter, c.to.Counter); {
		case h.Took == 0, i < 0 && (!isOwn || booked == nil):
			return append(holds, h)
		case isOwn:
			return holds
		case sources[i].stays:
			holds = append(holds, h)
		}
		if h.Counter = c.to.Counter; &sources[i] == booked && h.Follow(&move, at, movedAt) {
			holds = append(holds, h)
		}
		return holds
	})
}
