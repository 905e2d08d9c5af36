package policycmd

import (
	"bytes"
	"math"
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file keeps a ticket from before a CL.RESET from refunding usage that came after it, and rewrites tickets whose
// counters have moved.
//
// A reset takes the identity's holds out of its tickets, which leaves no key behind. If the tickets are
// many, or some may be on another node, it stores its time instead, and each ticket is compared with that.

// forgetHolds takes out of the open tickets what an identity has reserved in one policy, or with "" in
// all. It returns false, and changes nothing, if they are too many for one step.
func (s *Service) forgetHolds(e *engine.Engine, prefix *engine.Key, id []byte, only string) bool {
	caller := CallerHash(id)
	return s.rewriteTickets(e, prefix.DB, id, ticketsAtOnce, func(r *limitstate.Record) {
		dropHolds(r, caller, only)
		r.Places = slices.DeleteFunc(r.Places, func(place []byte) bool {
			own := policykey.Prefix(place)
			name, _, _, _ := policykey.Split(place[len(own):])
			return bytes.Equal(own, prefix.Bytes) && (only == "" || string(name) == only)
		})
	})
}

// rewriteHolds lets a function replace each hold that an identity has in a policy, however many there are. The function
// appends what takes the hold's place. A full record keeps the last of two.
func (s *Service) rewriteHolds(
	e *engine.Engine, prefix *engine.Key, id []byte, policyName string,
	rewrite func(holds []limitstate.Hold, h limitstate.Hold, atNanos int64) []limitstate.Hold,
) {
	caller := CallerHash(id)
	s.rewriteTickets(e, prefix.DB, id, math.MaxInt, func(r *limitstate.Record) {
		var holds []limitstate.Hold
		for i, h := range r.Holds {
			if t := &r.Triples[h.Triple]; t.Caller != caller || string(t.Policy) != policyName {
				holds = append(holds, h)
			} else if holds = rewrite(holds, h, r.AtNanos); len(holds)+len(r.Holds[i+1:]) > limitstate.MaxRecordItems {
				holds = slices.Delete(holds, len(holds)-2, len(holds)-1)
			}
		}
		r.Holds = holds
	})
}

// rewriteTickets lets a function change the records of an identity's open tickets, and perhaps those of others. It returns
// false, and changes nothing, if there are more than about most.
func (s *Service) rewriteTickets(e *engine.Engine, db int, id []byte, most int, rewrite func(*limitstate.Record)) bool {
	type change struct {
		key   []byte
		value engine.Value
	}
	var changes []change
	var r limitstate.Record
	next := e.ScanTickets(db, slot.Of(id), CallerHash(id), 0, most, func(key []byte, v engine.Value) {
		if r.Decode(v.Bytes) != nil {
			return // another value has no holds
		}
		rewrite(&r)
		if value := r.Append(nil); !bytes.Equal(value, v.Bytes) && len(value) <= engine.MaxStringBytes {
			changes = append(changes, change{bytes.Clone(key), engine.Value{Bytes: value, ExpiryMillis: v.ExpiryMillis}})
		}
	})
	if next != 0 {
		return false
	}
	for _, c := range changes {
		e.StoreValue(s.shards.Key(db, c.key), c.value)
	}
	return true
}

func dropHolds(r *limitstate.Record, caller uint64, only string) {
	r.Holds = slices.DeleteFunc(r.Holds, func(h limitstate.Hold) bool {
		t := &r.Triples[h.Triple]
		return t.Caller == caller && len(t.Policy) > 0 && (only == "" || string(t.Policy) == only)
	})
}

func (s *Service) resetKey(prefix *engine.Key, policyName string) engine.Key {
	_, w := s.on(prefix)
	w.resetKey = append(append(w.resetKey[:0], prefix.Bytes...), ':')
	w.resetKey = append(append(w.resetKey, policyName...), policy.ResetSuffix...)
	return s.shards.Key(prefix.DB, w.resetKey)
}

// storeResetTime notes that a counter was removed now. The note lasts as long as the counter would have,
// since no ticket can refund its tokens later than that.
func (s *Service) storeResetTime(e *engine.Engine, prefix *engine.Key, policyName string, expiryMillis int64) {
	key := s.resetKey(prefix, policyName)
	earlier, _ := e.PeekValue(key)
	note := limitstate.Record{AtNanos: e.Now(), Triples: make([]limitstate.Triple, 1)}
	e.StoreVerbatim(key, note.Append(nil), max(expiryMillis, earlier.ExpiryMillis))
	e.Tick() // so that a reservation later in this batch has a later time
}

// resetTime returns the stored time of an identity's last reset in a policy, or 0.
func (s *Service) resetTime(prefix *engine.Key, policyName string) (unixNanos int64) {
	e, _ := s.on(prefix)
	if !e.MayHaveString(prefix.DB, []byte(policy.ResetSuffix)) {
		return 0
	}
	key := s.resetKey(prefix, policyName)
	return limitstate.TimeOfRecord(e.PeekString(&key))
}

// dropResetHolds applies the stored times to the records of an open ticket that a call has read.
func (s *Service) dropResetHolds(r *Request) {
	for _, c := range r.checks {
		rec, name := &r.ticket.records[c.record], c.parts[0].policy.Name
		if c.rule == nil && rec.AtNanos <= s.resetTime(&c.key, name) {
			dropHolds(&rec.Record, c.callerHash, name)
		}
	}
}
