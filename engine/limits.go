package engine

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/gcra"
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
	decisions, err := e.ProbeAll(requests)
	if err != nil {
		return nil, err
	}
	// An insertion may move other entries, or take the place of a dead one. So keys that have an entry come first.
	for i := range requests {
		if r := &requests[i]; r.entry.Exists() {
			e.carryOut(&r.Key, r.entry, r.Quantity, &decisions[i])
		}
	}
	for i := range requests {
		if r := &requests[i]; !r.entry.Exists() {
			e.carryOut(&r.Key, r.entry, r.Quantity, &decisions[i])
		}
	}
	return decisions, nil
}

// ProbeAll returns what ThrottleAll would, and changes nothing.
func (e *Engine) ProbeAll(requests []Request) ([]gcra.Decision, error) {
	if err := CheckKeys(requests); err != nil {
		return nil, err
	}
	if len(e.decisions) < len(requests) {
		e.decisions = make([]gcra.Decision, len(requests))
	}
	decisions, refused := e.decisions[:len(requests)], false
	for i := range requests {
		if err := e.Decide(&requests[i], &decisions[i]); err != nil {
			return nil, err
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
	entry, stored := e.lookUp(&r.Key)
	r.entry = entry
	if err := gcra.Decide(stored, e.now, &r.Limit, r.Quantity, decision); err != nil {
		return err
	}
	markUse(entry, decision)
	return nil
}

// Refuse makes the decision on one request that of a call that was refused: a limit that would have let it pass answers what is
// there.
func (e *Engine) Refuse(r *Request, decision *gcra.Decision) {
	if decision.Limited {
		return
	}
	stored, _ := e.peek(&r.Key)
	if err := gcra.Decide(stored, e.now, &r.Limit, 0, decision); err != nil {
		panic("engine: a limit that was good is not: " + err.Error())
	}
	decision.Limited, decision.RetryAfter, decision.RetryNanos = false, -1, 0
}

// CarryOut stores what was decided on one request, and counts it.
func (e *Engine) CarryOut(r *Request, decision *gcra.Decision) {
	e.carryOut(&r.Key, e.find(&r.Key), r.Quantity, decision)
}
