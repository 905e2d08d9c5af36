package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file applies the limits whose state is a string: sliding counters, logs and permits. The
// arithmetic is in package limitstate.

// ErrWrongType is for a limit on a key that holds something else: the state of another algorithm, a
// damaged state, or a plain string. Its text is the reply.
var ErrWrongType = limitstate.ErrWrongType

// lookUpState returns the key's string entry and its value, nil if the key is not live, and counts
// a hit or a miss.
func (e *Engine) lookUpState(key *Key) (entry keyspace.StringEntry, value []byte, err error) {
	entry, value = e.findString(key)
	if !entry.Exists() {
		if _, live := e.peek(key); live {
			err = ErrWrongType
		}
	}
	if value != nil || err != nil {
		e.stats.Hits++
	} else {
		e.stats.Misses++
	}
	return entry, value, err
}

// decideOnState decides a call under a limit without a TAT. It leaves the outcome in e.change, and
// stores nothing.
func (e *Engine) decideOnState(
	op limitstate.Operation, key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision,
) (keyspace.StringEntry, error) {
	entry, value, err := e.lookUpState(key)
	if err == nil {
		err = limitstate.Decide(op, value, e.now, limit, quantity, decision, &e.change)
	}
	if err == nil {
		e.noteStateDecision(key, entry, decision)
	}
	return entry, err
}

// applyToState is Throttle, Take or Debit under a limit without a TAT.
func (e *Engine) applyToState(op limitstate.Operation, key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	entry, err := e.decideOnState(op, key, limit, quantity, decision)
	if err != nil {
		return err
	}
	if op == limitstate.Take {
		quantity = min(quantity, max(1, decision.Taken))
	}
	if op != limitstate.Debit {
		e.countCall(quantity, decision)
	}
	e.count(key, limit, quantity, decision)
	e.writeCounter(key, entry, limit, quantity, decision)
	return nil
}

// writeState does to the key what e.change says.
func (e *Engine) writeState(key *Key, entry keyspace.StringEntry, level eviction.Level) {
	switch e.change.Write {
	case gcra.Keep:
	case gcra.Remove:
		e.Delete(*key)
	case gcra.Store:
		e.storeString(key, entry, e.change.Value, TATValue(e.change.EndNanos).ExpiryMillis, level, e.sinks)
	}
}

// A Grant is the outcome of Acquire.
type Grant struct {
	Refused  bool
	InFlight int64 // permits that are held after the call
	// RetryAfterMillis is the time until deadlines alone make room, rounded up, or -1 if the call was
	// not refused or the limit is 0.
	RetryAfterMillis int64
}

// Acquire applies one CL.ACQUIRE call. An error changes nothing; its text is the reply.
func (e *Engine) Acquire(key *Key, limit, ttlMillis int64, id []byte) (Grant, error) {
	entry, value, err := e.lookUpState(key)
	if err != nil {
		return Grant{}, err
	}
	grant, err := limitstate.Acquire(value, e.now, limit, ttlMillis, id, &e.change)
	if err != nil {
		return Grant{}, err
	}
	decision := gcra.Decision{Limited: grant.Refused, Write: e.change.Write}
	e.count(key, &gcra.Limit{Count: limit}, 1, &decision)
	e.writeState(key, entry, eviction.Unknown)
	return Grant{Refused: grant.Refused, InFlight: grant.InFlight, RetryAfterMillis: grant.RetryMillis()}, nil
}

// Renew applies one CL.RENEW call, and reports whether the holder had a permit.
func (e *Engine) Renew(key *Key, ttlMillis int64, id []byte) (held bool, err error) {
	entry, value, err := e.lookUpState(key)
	if err == nil {
		held, err = limitstate.Renew(value, e.now, ttlMillis, id, &e.change)
	}
	if held {
		e.writeState(key, entry, eviction.Unknown)
	}
	return held, err
}

// Release applies one CL.RELEASE call, and reports whether the holder had a permit.
func (e *Engine) Release(key *Key, id []byte) (held bool, err error) {
	entry, value, err := e.lookUpState(key)
	if err == nil {
		held, err = limitstate.Release(value, e.now, id, &e.change)
	}
	if held {
		e.writeState(key, entry, eviction.Unknown)
	}
	return held, err
}

// Standing returns how a key stands under a limit of any kind, and the key's TAT, or 0 if it has
// none. It changes nothing.
func (e *Engine) Standing(key *Key, limit *gcra.Limit) (s gcra.Standing, tatNanos int64, err error) {
	if !limit.HasTAT() {
		_, value, err := e.lookUpState(key)
		if err == nil {
			s, err = limitstate.Standing(value, e.now, limit)
		}
		return s, 0, err
	}
	_, stored, err := e.lookUp(key)
	if err == nil {
		s, err = limit.Standing(stored, e.now)
	}
	if stored > e.now {
		tatNanos = stored
	}
	return s, tatNanos, err
}

// PermitStanding is Standing for a key with permits.
func (e *Engine) PermitStanding(key *Key, limit int64) (gcra.Standing, error) {
	_, value, err := e.lookUpState(key)
	if err != nil {
		return gcra.Standing{}, err
	}
	return limitstate.PermitStanding(value, e.now, limit)
}
