package policycmd

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file finds, reads and writes the records of a call's ticket.

const errTicketType = argv.ReplyError("WRONGTYPE the key of this ticket holds something else")

// A ticketState is what the key in the slot of the ticket's first caller says.
type ticketState int

const (
	unknown ticketState = iota // there is no key
	open                       // the key holds a record
	settled                    // the key holds a TAT
)

// A ticket is that of one call.
type ticket struct {
	name      policy.TicketName
	ttlMillis int64
	age       time.Duration // of a further cost
	records   []record      // one for each slot of the call's callers, the first caller's first
}

// A record is the part of a ticket for the callers of one slot. In a cluster there is only one.
type record struct {
	limitstate.Record // without triples unless it is stored
	slot              int
	key               engine.Key
	keyBytes          []byte
	value             []byte // a copy of what is stored, into which Record points
}

// locate names the ticket of a call, and gives each triple its record. It needs no shard.
func (s *Service) locate(r *Request, text []byte) {
	t, first := &r.ticket, r.checks[0]
	prefix := first.key.Bytes
	if first.rule != nil {
		first.keyBytes = policy.AppendPrefix(first.keyBytes[:0], first.caller)
		prefix = first.keyBytes
	}
	t.name, t.records = policy.NameTicket(prefix, text), t.records[:0]
	for _, c := range r.checks {
		inSlot := slot.Of(c.caller)
		c.callerHash = CallerHash(c.caller)
		if c.record = t.recordIn(inSlot); c.record >= 0 {
			continue
		}
		c.record = len(t.records)
		t.records = slices.Grow(t.records, 1)[:c.record+1] // with the memory of its previous use
		rec := &t.records[c.record]
		rec.slot, rec.keyBytes = inSlot, t.name.AppendKey(rec.keyBytes[:0], inSlot)
		rec.key = s.shards.Key(first.key.DB, rec.keyBytes)
	}
}

// recordIn returns the index of the record in a slot, or -1.
func (t *ticket) recordIn(inSlot int) int {
	for i := range t.records {
		if t.records[i].slot == inSlot {
			return i
		}
	}
	return -1
}

// readTicket reads the records of a ticket.
func (s *Service) readTicket(t *ticket) (ticketState, error) {
	for i := range t.records {
		rec := &t.records[i]
		if err := rec.read(s.shards.EngineOf(rec.key)); err != nil {
			return unknown, err
		}
	}
	head := &t.records[0]
	if len(head.Triples) > 0 {
		return open, nil
	}
	if _, isTAT := s.shards.EngineOf(head.key).Get(head.key); isTAT {
		return settled, nil
	}
	return unknown, nil
}

func (rec *record) read(e *engine.Engine) error {
	rec.Clear()
	key := engine.Key{DB: rec.key.DB, Hash: rec.key.Hash, Bytes: rec.key.Bytes} // rec.key keeps its place among the TATs
	if stored := e.PeekString(&key); stored != nil {
		if rec.value = append(rec.value[:0], stored...); rec.Decode(rec.value) != nil {
			return errTicketType
		}
	}
	return nil
}

// write stores the record, which must fit, until that Unix millisecond.
func (w *worker) write(e *engine.Engine, rec *record, expiryMillis int64, level eviction.Level) {
	w.encoded = rec.Append(w.encoded[:0])
	e.StoreVerbatimLeveled(rec.key, w.encoded, expiryMillis, level)
}

// tripleOf returns the index in its record of the triple that has the call's caller and policy, or -1.
// A caller has one rule at most, so any rule matches.
func (rec *record) tripleOf(c *Check) int {
	name := c.parts[0].policy.Name
	for i := range rec.Triples {
		if t := &rec.Triples[i]; t.Caller == c.callerHash && string(t.Policy) == name {
			return i
		}
	}
	return -1
}

// book carries out CL.RESERVE or CL.SETTLE. The AOF skips none of its changes, or after a crash a
// ticket could give back tokens that its counter lacks. An open ticket is renewed and settled however full
// the server is.
func (s *Service) book(w *worker, r *Request, v *verdict) error {
	state, err := s.readTicket(&r.ticket)
	if err != nil {
		return err
	}
	carryOut := func() {
		if r.verb == Reserve {
			err = s.reserve(w, r, v, state)
		} else {
			err = s.settle(w, r, v, state)
		}
	}
	s.skipNothing(r.ticket.records, func() {
		if state != open {
			carryOut()
			return
		}
		s.dropResetHolds(r)
		w.shard.Engine().Treat(engine.Excused, carryOut)
	})
	return err
}

func (s *Service) skipNothing(records []record, do func()) {
	if len(records) == 0 {
		do()
		return
	}
	s.shards.EngineOf(records[0].key).Treat(engine.Durable, func() { s.skipNothing(records[1:], do) })
}

// levelOfTicket returns that of the most spent limit among the decisions. With isUncharged, they lack the
// quantities. No outsider can cause a refund, so its ticket has the highest level.
func levelOfTicket(checks []*Check, isUncharged bool) eviction.Level {
	level := eviction.Little
	for _, c := range checks {
		quantity := int64(0)
		if isUncharged {
			quantity = c.parts[0].quantity
		}
		if quantity < 0 {
			return eviction.Half
		}
		for i := range c.limits {
			if d := &c.decisions[i]; !c.limits[i].Concurrent {
				level = max(level, eviction.LevelOf(d.Limit, max(0, d.Remaining-quantity)))
			}
		}
	}
	return level
}
