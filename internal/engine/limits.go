package engine

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file decides calls of several limits, each with a key of its own: all give their tokens, at one instant, or none does.
//
// ThrottleAll and ProbeAll are for keys that are all in one engine. A caller that holds several engines, with keys in each, takes
// the same steps itself, each one for all requests before the next: CheckKeys, Decide, Refuse if any limit refused, CarryOut.

// MaxLimits is how many limits one call may have: far more than anybody has for a request, and so few that they take no longer
// than a batch of single calls.
const MaxLimits = 64

// ErrTooManyLimits is for a call of more than MaxLimits.
var ErrTooManyLimits = errors.New("ERR more than 64 limits")

// A Request is what a call wants of one of its limits.
type Request struct {
	Key      Key
	Limit    gcra.Limit
	Quantity int64

	entry keyspace.Entry // the key's, as Decide has found it
}

// CheckKeys returns an error, whose text is the reply, unless the requests can be those of one call: not too many, and all on
// different keys.
func CheckKeys(requests []Request) error {
	if len(requests) > MaxLimits {
		return ErrTooManyLimits
	}
	for i := range requests {
		key := &requests[i].Key
		for j := range requests[:i] {
			other := &requests[j].Key
			if key.Hash == other.Hash && key.DB == other.DB && bytes.Equal(key.Bytes, other.Bytes) {
				return fmt.Errorf("ERR limit %d has the key of limit %d: each limit needs a key of its own", i, j)
			}
		}
	}
	return nil
}

// ThrottleAll applies one call of several limits and returns the outcome of each request. If one limit refuses, nothing changes, and
// the others answer what is there. An error changes nothing; its text is the reply. The decisions are good until the next call.
func (e *Engine) ThrottleAll(requests []Request) ([]gcra.Decision, error) {
	return e.ThrottleCounters(requests, IgnoreSiblings)
}

// ThrottleCounters is ThrottleAll for the counters of policies.
func (e *Engine) ThrottleCounters(requests []Request, siblings SiblingMode) ([]gcra.Decision, error) {
	decisions, err := e.probeAll(requests, siblings)
	if err != nil {
		return nil, err
	}
	if e.undo != nil && !e.findRoom(requests, decisions) {
		return nil, ErrNoRoom
	}
	// An insertion may move other entries, or take the place of a dead one. So keys that have an entry come first.
	missing, allowed, limited := false, e.stats.Allowed, e.stats.Limited
	for i := range requests {
		switch r, d := &requests[i], &decisions[i]; {
		case !r.entry.Exists():
			missing = true
		case d.Write == gcra.Store && r.Quantity > 0 && e.undo == nil: // what carryOut would do, without its three calls
			e.countAllowed(&r.Key, r.Quantity)
			if use := e.setLevel(e.levelAfter(&r.Limit, d)); use != r.entry.Use() {
				e.databases[r.Key.DB].Mark(r.entry, len(r.Key.Bytes), use)
			}
			before := *r.entry.Value()
			*r.entry.Value() = d.TAT
			e.decided(&r.Key, &r.Limit, r.Quantity, before, d)
		default:
			e.carryOut(&r.Key, r.entry, &r.Limit, r.Quantity, d)
		}
	}
	for i := 0; missing && i < len(requests); i++ {
		if r := &requests[i]; !r.entry.Exists() {
			e.carryOutRequest(r, r.entry, &decisions[i])
		}
	}
	if e.stats.Allowed != allowed || e.stats.Limited != limited {
		e.CountCall(e.stats.Limited != limited)
	}
	return decisions, nil
}

// ProbeAll returns what ThrottleAll would, and changes nothing.
func (e *Engine) ProbeAll(requests []Request) ([]gcra.Decision, error) {
	return e.probeAll(requests, IgnoreSiblings)
}

func (e *Engine) probeAll(requests []Request, siblings SiblingMode) ([]gcra.Decision, error) {
	if err := CheckKeys(requests); err != nil {
		return nil, err
	}
	if len(e.decisions) < len(requests) {
		e.decisions = make([]gcra.Decision, len(requests))
	}
	decisions, refused := e.decisions[:len(requests)], false
	for i := range requests {
		r, misses := &requests[i], e.stats.Misses
		if err := e.Decide(r, &decisions[i]); err != nil {
			return nil, err
		}
		if isMissing := e.stats.Misses != misses; isMissing && siblings == StopAtSiblings && e.hasSibling(r) {
			return nil, ErrSibling
		}
		refused = refused || decisions[i].Limited
	}
	if refused {
		for i := range requests {
			e.Refuse(&requests[i], &decisions[i])
		}
	}
	return decisions, nil
}

// Decide decides on one request by itself, and stores nothing.
func (e *Engine) Decide(r *Request, decision *gcra.Decision) error {
	if !r.Limit.HasTAT() {
		r.entry = keyspace.Entry{}
		_, err := e.decideOnState(limitstate.Throttle, &r.Key, &r.Limit, r.Quantity, decision)
		return err
	}
	if r.entry = e.find(&r.Key); !r.entry.Exists() && e.mayBeString(&r.Key) {
		_, err := e.decideOnTAT(&r.Key, &r.Limit, r.Quantity, decision)
		return err
	}
	stored := e.now
	if r.entry.Exists() {
		stored = *r.entry.Value()
	}
	e.countLookup(stored)
	err := gcra.Decide(stored, e.now, &r.Limit, r.Quantity, decision)
	e.recent.Note(r.Key.Hash) // noteDecision is too large to inline
	if err == nil && decision.Limited {
		e.markRefused(&r.Key, r.entry, decision)
	}
	return err
}

// decideAgain decides on a request that Decide has accepted, with that quantity, and counts nothing.
func (e *Engine) decideAgain(r *Request, quantity int64, decision *gcra.Decision) (entry keyspace.StringEntry) {
	var err error
	if r.Limit.HasTAT() {
		stored, live := e.peek(&r.Key)
		if !live {
			stored, _ = e.tatInString(&r.Key)
		}
		err = gcra.Decide(stored, e.now, &r.Limit, quantity, decision)
	} else {
		var value []byte
		entry, value = e.findString(&r.Key)
		err = limitstate.Decide(limitstate.Throttle, value, e.now, &r.Limit, quantity, decision, &e.change)
	}
	if err != nil {
		panic("engine: a limit that was good is not: " + err.Error())
	}
	return entry
}

// Refuse makes the decision on one request that of a call that was refused: a limit that would have let it pass answers what is
// there.
func (e *Engine) Refuse(r *Request, decision *gcra.Decision) {
	if decision.Limited {
		return
	}
	e.decideAgain(r, 0, decision)
	decision.Limited, decision.RetryAfter, decision.RetryNanos = false, -1, 0
}

// CarryOut stores what was decided on one request, and counts it.
func (e *Engine) CarryOut(r *Request, decision *gcra.Decision) {
	e.carryOutRequest(r, e.find(&r.Key), decision)
}

// carryOutRequest is carryOut for a limit of any kind. A new state is encoded once more, so that
// requests need no memory for it.
func (e *Engine) carryOutRequest(r *Request, entry keyspace.Entry, decision *gcra.Decision) {
	if r.Limit.HasTAT() || decision.Write != gcra.Store {
		e.carryOut(&r.Key, entry, &r.Limit, r.Quantity, decision)
		return
	}
	e.count(&r.Key, &r.Limit, r.Quantity, decision)
	e.writeCounter(&r.Key, e.decideAgain(r, r.Quantity, decision), &r.Limit, r.Quantity, decision)
}
