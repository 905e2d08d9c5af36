package policycmd

import (
	"bytes"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file goes through the open tickets of one identity, for CL.USAGE and CL.RESET.

// eachRecord visits the records that name an identity. A record is valid only during the visit, which
// must not change the engine.
func eachRecord(e *engine.Engine, db int, id []byte, visit func(key []byte, r *limitstate.Record, expiryMillis int64)) {
	var r limitstate.Record
	caller := xxhash.Sum64(id)
	e.EachTicket(db, slot.Of(id), func(key []byte, v engine.Value) {
		if limitstate.MayName(v.Bytes, caller) && r.Decode(v.Bytes) == nil {
			visit(key, &r, v.ExpiryMillis)
		}
	})
}

// reservedIn returns, for each limit of a policy, how many tokens the settlements of an identity's open
// tickets can still give back.
func reservedIn(c *Check, id []byte) []int64 {
	sums := make([]int64, len(c.limits))
	caller, name := xxhash.Sum64(id), c.parts[0].policy.Name
	eachRecord(c.engine, c.key.DB, id, func(_ []byte, r *limitstate.Record, _ int64) {
		for j := range r.Holds {
			h := &r.Holds[j]
			if t := &r.Triples[h.Triple]; t.Caller != caller || string(t.Policy) != name {
				continue
			}
			if i := c.limitOf(h); i >= 0 {
				tokens := h.Refundable(&c.requests[i].Limit, r.AtNanos, c.engine.Now())
				sums[i] = min(sums[i], math.MaxInt64-tokens) + tokens
			}
		}
	})
	return sums
}

// forgetHolds takes out of the open tickets what an identity has reserved in one policy, or with "" in
// all, once its counters are gone. A refund would otherwise come out of the usage after the reset.
func (s *Service) forgetHolds(e *engine.Engine, prefix *engine.Key, id []byte, only string) {
	type change struct {
		key   []byte
		value engine.Value
	}
	var changes []change
	caller := xxhash.Sum64(id)
	eachRecord(e, prefix.DB, id, func(key []byte, r *limitstate.Record, expiryMillis int64) {
		before := len(r.Holds) + len(r.Places)
		r.Holds = slices.DeleteFunc(r.Holds, func(h limitstate.Hold) bool {
			t := &r.Triples[h.Triple]
			return t.Caller == caller && len(t.Policy) > 0 && (only == "" || string(t.Policy) == only)
		})
		r.Places = slices.DeleteFunc(r.Places, func(place []byte) bool {
			own := policykey.Prefix(place)
			policy, _, _, _ := policykey.Split(place[len(own):])
			return bytes.Equal(own, prefix.Bytes) && (only == "" || string(policy) == only)
		})
		if len(r.Holds)+len(r.Places) < before {
			changes = append(changes, change{bytes.Clone(key), engine.Value{Bytes: r.Append(nil), ExpiryMillis: expiryMillis}})
		}
	})
	for _, c := range changes {
		e.StoreValue(s.shards.Key(prefix.DB, c.key), c.value)
	}
}
