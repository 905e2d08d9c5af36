package policycmd

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
)

const (
	errOtherTriples = argv.ReplyError("ERR the ticket is open for other callers, limits or quantities: each request needs a ticket of its own")
	errTicketSize   = argv.ReplyError("ERR the ticket would be larger than 16 KiB: name fewer limits, or shorter callers")
)

// reserve carries out CL.RESERVE.
func (s *Service) reserve(w *worker, r *Request, v *verdict, state ticketState) (err error) {
	switch state {
	case unknown:
		return s.openTicket(w, r, v)
	case open:
		return s.renew(w, r, v)
	}
	if err = w.look(r.checks, v, false); err == nil {
		w.tickets[ticketLate].Add(1)
	}
	return err
}

// openTicket decides on a call and, if it passes, records what each limit took.
func (s *Service) openTicket(w *worker, r *Request, v *verdict) error {
	t := &r.ticket
	for i := range t.records {
		t.records[i].Clear()
	}
	if err := checkSize(r.checks, holdBytes(r.checks)); err != nil {
		return err
	}
	if err := s.decide(w, r.checks, v); err != nil || v.status != statusAllowed {
		return err
	}
	for _, c := range r.checks {
		t.records[c.record].add(c)
	}
	for i := 1; i < len(t.records); i++ {
		t.records[0].Slots = append(t.records[0].Slots, t.records[i].slot)
	}
	s.writeTicket(w, r)
	w.tickets[ticketOpened].Add(1)
	return nil
}

// add records a triple that has passed.
func (rec *record) add(c *Check) {
	p := &c.parts[0]
	rec.AtNanos = c.engine.Now()
	rec.Triples = append(rec.Triples, limitstate.Triple{Caller: c.callerHash, Policy: p.policy.NameBytes, Estimate: p.quantity})
	rec.addPlaces(c)
	for i := 0; i < len(c.limits) && !p.policy.Concurrent; i++ {
		l, d := &c.limits[i], &c.decisions[i]
		hold := limitstate.Hold{Triple: len(rec.Triples) - 1, Counter: c.limits[i].Counter}
		if d.Write == gcra.Store {
			hold.Took = c.requests[i].Quantity
		}
		if limit := &l.Arguments; hold.Took > 0 && (!limit.Window || limit.Kind != gcra.Fixed) {
			hold.LastsNanos = max(0, d.TAT-rec.AtNanos)
		} else if hold.Took > 0 && limit.Calendar != nil && limit.Calendar.FixedEnd != 0 {
			hold.LastsNanos = limit.Calendar.FixedEnd - rec.AtNanos
		}
		rec.Holds = append(rec.Holds, hold)
	}
}

// addPlaces records the places that a triple has taken or renewed.
func (rec *record) addPlaces(c *Check) {
	for i := range c.limits {
		if c.limits[i].Concurrent && c.decisions[i].Write == gcra.Store {
			rec.Places = append(rec.Places, c.requests[i].Key.Bytes)
		}
	}
}

// numberBytes is the most that the numbers of a triple or of a hold take in a record, and those of the
// record itself.
const numberBytes = 24

// checkSize returns an error unless the records are sure to fit their keys with the triples' places and
// otherBytes more.
func checkSize(checks []*Check, otherBytes int) error {
	for _, c := range checks {
		for i := range c.limits {
			if c.limits[i].Concurrent {
				otherBytes += binary.MaxVarintLen16 + len(c.requests[i].Key.Bytes)
			}
		}
	}
	if otherBytes > engine.MaxStringBytes {
		return errTicketSize
	}
	return nil
}

// holdBytes bounds what new records take without their places.
func holdBytes(checks []*Check) int {
	size := numberBytes
	for _, c := range checks {
		size += numberBytes + len(c.parts[0].policy.Name)
		for i := range c.limits {
			size += numberBytes + len(c.limits[i].Counter)
		}
	}
	return size
}

func (s *Service) writeTicket(w *worker, r *Request) {
	t, level := &r.ticket, levelOfTicket(r.checks, false)
	for i := range t.records {
		e := s.shards.EngineOf(t.records[i].key)
		w.write(e, &t.records[i], nowMillis(e)+t.ttlMillis, level)
	}
}

// renew answers the repetition of a reservation that has passed. It takes no tokens, and renews the
// ticket and its leases. A place whose lease has ended may belong to another request by now, so the call
// must take it anew, and is refused unless it gets all such places.
func (s *Service) renew(w *worker, r *Request, v *verdict) error {
	t, recorded, keptBytes := &r.ticket, 0, 0
	for i := range t.records {
		kept := t.records[i].Record
		kept.Places = nil
		w.encoded = kept.Append(w.encoded[:0])
		recorded, keptBytes = recorded+len(kept.Triples), keptBytes+len(w.encoded)
	}
	for _, c := range r.checks {
		rec := &t.records[c.record]
		if i := rec.tripleOf(c); i < 0 || rec.Triples[i].Estimate != c.parts[0].quantity {
			return errOtherTriples
		}
	}
	if recorded != len(r.checks) || len(t.records[0].Slots) != len(t.records)-1 {
		return errOtherTriples
	}
	if err := cmp.Or(checkSize(r.checks, keptBytes), w.look(r.checks, v, true)); err != nil {
		return err
	}
	for i := range t.records {
		s.dropFormerPlaces(r, &t.records[i])
	}
	for _, c := range r.checks {
		for i := range c.limits {
			switch l, d := &c.limits[i], &c.decisions[i]; {
			case !l.Concurrent || d.Limited:
			case c.hasPlace(i):
				_, _ = c.engine.Renew(&c.requests[i].Key, l.Lease.Milliseconds(), c.holder()) // look has found the key sound
			case v.status == statusAllowed:
				c.carryOutPlace(i)
			default:
				c.refuse(i)
			}
		}
		t.records[c.record].addPlaces(c)
	}
	s.writeTicket(w, r)
	w.tickets[ticketRenewed].Add(1)
	return nil
}

// dropFormerPlaces empties a record's list of places, and frees those in limits that no longer apply to
// the call, as after a change of plan.
func (s *Service) dropFormerPlaces(r *Request, rec *record) {
	for _, key := range rec.Places {
		applies := func(c *Check) bool {
			return slices.ContainsFunc(c.requests, func(req engine.Request) bool { return bytes.Equal(req.Key.Bytes, key) })
		}
		if !slices.ContainsFunc(r.checks, applies) {
			s.free(rec, key)
		}
	}
	rec.Places = rec.Places[:0]
}

// look decides on a reservation that has passed before: no block, ban or counter refuses it again. Its
// places are decided on if it wants them.
func (w *worker) look(checks []*Check, v *verdict, wantsPlaces bool) error {
	if err := probeAll(checks); err != nil {
		return err
	}
	for _, c := range checks {
		for i := range c.limits {
			d := &c.decisions[i]
			if d.Limited, d.RetryAfter, d.RetryNanos = false, -1, 0; c.limits[i].Concurrent && wantsPlaces {
				_ = c.decidePlace(i, 1) // probeAll has found the key sound
			}
		}
	}
	*v = verdict{decisive: -1}
	w.conclude(checks, v)
	return nil
}
