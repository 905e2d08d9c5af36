package policycmd

import (
	"bytes"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
)

// settle carries out CL.SETTLE. A cost has two parts. Up to the estimate it belongs to the counters and
// the time of the reservation, and beyond that to the limits that apply now, as of the call's age.
func (s *Service) settle(w *worker, r *Request, v *verdict, state ticketState) error {
	t := &r.ticket
	if err := probeAll(r.checks); err != nil {
		return err
	}
	if state != settled {
		s.closeTicket(t, levelOfTicket(r.checks, state == unknown))
	}
	for _, c := range r.checks {
		further := int64(0)
		if state != settled {
			further = s.correct(w, c, &t.records[c.record])
		}
		for i := range c.limits {
			if req, d := &c.requests[i], &c.decisions[i]; c.limits[i].Concurrent {
				_, _ = c.engine.Release(&req.Key, c.holder()) // it can outlast its ticket
				_ = c.decidePlace(i, 0)
			} else if further != 0 || d.Limited || c.rule != nil {
				// With 0 this only reads: the wait for the next token, or a key that another rule has refunded.
				c.write(i, func() { debit(c.engine, req, s.lateQuantity(c, i, further, t.age), t.age, d) })
			}
		}
	}
	w.conclude(r.checks, v)
	w.tickets[[...]ticketEvent{unknown: ticketCharged, open: ticketSettled, settled: ticketRepeated}[state]].Add(1)
	return nil
}

// correct brings the counters that a triple has reserved to its cost, or to its estimate if that is
// less, and returns the rest of the cost.
func (s *Service) correct(w *worker, c *Check, rec *record) (further int64) {
	index, cost := rec.tripleOf(c), c.parts[0].quantity
	if index < 0 {
		return cost
	}
	estimate := rec.Triples[index].Estimate
	cost = max(0, cost)
	for i := range rec.Holds {
		if h := &rec.Holds[i]; h.Triple == index && h.Took != min(cost, estimate) {
			s.correctHold(w, c, h, rec.AtNanos, min(cost, estimate)-h.Took)
		}
	}
	return max(0, cost-estimate)
}

// correctHold gives back some of a hold's tokens, or charges a shadow limit what it did not take.
func (s *Service) correctHold(w *worker, c *Check, h *limitstate.Hold, atNanos, quantity int64) {
	req, d := s.counterOf(w, c, h)
	if req == nil {
		return
	}
	now := c.engine.Now()
	age := time.Duration(max(0, now-atNanos))
	switch {
	case quantity > 0 && h.LastsNanos > 0:
		return // it took the whole estimate, and a smaller bucket has dropped some of that
	case quantity > 0:
	case req.Limit.HasTAT(): // Refundable knows more than a charge with an age can guess
		quantity, age = max(quantity, -h.Refundable(&req.Limit, atNanos, now)), noAge
	default:
		quantity, age = max(quantity, -h.Refundable(&req.Limit, atNanos, now)), time.Duration(max(0, now-h.BookedAt(&req.Limit, atNanos)))
	}
	c.engine.Treat(engine.Optional, func() { debit(c.engine, req, quantity, age, d) }) // only a shadow limit can need any
}

// counterOf returns the counter of a hold, and where to put a decision on it: the triple's own if that
// limit still applies. It returns nil if this node cannot read the counter's name.
func (s *Service) counterOf(w *worker, c *Check, h *limitstate.Hold) (*engine.Request, *gcra.Decision) {
	if i := c.limitOf(h); i >= 0 {
		return &c.requests[i], &c.decisions[i]
	}
	i := slices.IndexFunc(c.limits, func(l chosen) bool { return c.rule == nil && bytes.HasPrefix(h.Counter, []byte(":"+l.Name+":")) })
	if i >= 0 && h.Took == 0 { // it has no tokens in the old counter
		return &c.requests[i], &c.decisions[i]
	}
	limit := w.resolver.OfCounter(h.Counter)
	if limit == nil {
		return nil, nil
	}
	req := &engine.Request{Key: c.key, Limit: *limit}
	if c.rule != nil {
		return req, new(gcra.Decision)
	}
	suffix := ":" + c.parts[0].policy.Name + string(h.Counter)
	if req.Key = s.counterKey(&c.key, suffix); i >= 0 {
		as, _ := w.decode(c.chosenFor, c.engine) // resolve has found them sound
		req.Limit.Calendar = as.CalendarOf(c.limits[i].Limit, suffix, limit.Calendar)
	}
	c.engine.NoteKey(&req.Key)
	return req, new(gcra.Decision)
}

// counterKey returns the key of an identity's counter, outside a decision.
func (s *Service) counterKey(prefix *engine.Key, suffix string) engine.Key {
	return s.shards.Key(prefix.DB, append(slices.Clip(prefix.Bytes), suffix...))
}

// limitOf returns the index of the limit that has a hold's counter, or -1 if none has it any more.
func (c *Check) limitOf(h *limitstate.Hold) int {
	for i := range c.limits {
		if bytes.Equal(c.limits[i].Counter, h.Counter) {
			return i
		}
	}
	return -1
}

// closeTicket frees all places of a ticket, also those of triples that the call leaves out, and makes it
// a settled one.
func (s *Service) closeTicket(t *ticket, level eviction.Level) {
	head := &t.records[0]
	for i := range t.records {
		rec := &t.records[i]
		if s.freeAll(rec); i > 0 && len(rec.Triples) > 0 {
			s.shards.EngineOf(rec.key).Delete(rec.key)
		}
	}
	for _, inSlot := range head.Slots {
		if t.recordIn(inSlot) < 0 {
			s.closeOther(head, s.shards.Key(head.key.DB, t.name.AppendKey(nil, inSlot)))
		}
	}
	e := s.shards.EngineOf(head.key)
	e.StoreLeveled(head.key, e.Now()+t.ttlMillis*nanosPerMilli, level)
}

func (s *Service) freeAll(rec *record) {
	for _, key := range rec.Places {
		s.free(rec, key)
	}
}

// free frees one of a record's places. A client can store any record, so the key may be of another slot.
func (s *Service) free(rec *record, place []byte) {
	if key := s.shards.Key(rec.key.DB, place); slot.Of(place) == slot.Of(rec.key.Bytes) {
		_, _ = s.shards.EngineOf(key).Release(&key, rec.key.Bytes[slot.TicketNameAt:]) // another value has no places
	}
}

// closeOther closes a record in a slot of which the settlement names no caller. If that is on another
// shard, it is left to CloseRecords. A crash before that leaves its places to their leases.
func (s *Service) closeOther(head *record, key engine.Key) {
	if s.shards.OfHash(key.Hash) == s.shards.OfHash(head.key.Hash) {
		s.closeRecord(key)
		return
	}
	s.shards.EngineOf(head.key).OnCommit(func() {
		s.closing.Lock()
		defer s.closing.Unlock()
		s.unclosed = append(s.unclosed, key)
		s.hasUnclosed.Store(true)
	})
}

func (s *Service) closeRecord(key engine.Key) {
	rec, e := record{key: key}, s.shards.EngineOf(key)
	if rec.read(e) == nil && len(rec.Triples) > 0 {
		s.freeAll(&rec)
		e.Delete(key)
	}
}

// HasUnclosed reports whether settlements have left work for CloseRecords.
func (s *Service) HasUnclosed() bool { return s.hasUnclosed.Load() }

// CloseRecords finishes the settlements that left out a caller on another shard, or forgets them if the
// server may not write. The caller must have all shards.
func (s *Service) CloseRecords(mayWrite bool) {
	s.closing.Lock()
	defer s.closing.Unlock()
	for i := 0; mayWrite && i < len(s.unclosed); i++ {
		s.closeRecord(s.unclosed[i])
	}
	s.unclosed = nil
	s.hasUnclosed.Store(false)
}
