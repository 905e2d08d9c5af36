package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file applies calls on one limit. Those whose state is not a TAT go on to state.go.

// Throttle applies one CL.THROTTLE call and puts the outcome into decision. An error changes nothing; its text is the reply.
func (e *Engine) Throttle(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	if !limit.HasTAT() {
		return e.applyToState(limitstate.Throttle, key, limit, quantity, decision)
	}
	table := e.databases[key.DB]
	entry := table.EntryAt(key.place, key.Hash, key.Bytes)
	stored := e.now
	if entry.Exists() {
		stored = *entry.Value()
	}
	if mayBeString := !entry.Exists() && e.hasStrings(key.DB); mayBeString || e.undo != nil {
		return e.throttleInSteps(key, limit, quantity, decision)
	}
	e.countLookup(stored)
	if err := gcra.Decide(stored, e.now, limit, quantity, decision); err != nil {
		return err
	}
	e.recent.Note(key.Hash)
	switch {
	case quantity <= 0: // it looks, or gives back
	case decision.Limited:
		e.markRefused(key, entry, decision)
		e.stats.RefusedCalls++
		e.countRefused(key, limit)
	default:
		e.stats.AllowedCalls++
		e.countAllowed(key, quantity)
	}
	switch decision.Write {
	case gcra.Keep:
	case gcra.Remove:
		table.Delete(key.Hash, key.Bytes)
		e.deleted(key)
	case gcra.Store:
		if use := e.setLevel(e.levelAfter(limit, decision)); entry.Exists() {
			if use != entry.Use() { // seldom, and Mark is too large to inline
				table.Mark(entry, len(key.Bytes), use)
			}
			*entry.Value() = decision.TAT
		} else {
			table.InsertAt(key.place, key.Hash, key.Bytes, decision.TAT, e.now, use)
		}
		e.decided(key, limit, quantity, stored, decision)
	}
	return nil
}

// throttleInSteps is Throttle for a key that may be a string, or under an undo log.
func (e *Engine) throttleInSteps(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	entry, err := e.decideOnTAT(key, limit, quantity, decision)
	if err == nil {
		e.countCall(quantity, decision)
		e.carryOut(key, entry, limit, quantity, decision)
	}
	return err
}

// Probe puts into decision what Throttle would, and changes nothing.
func (e *Engine) Probe(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) (err error) {
	if limit.HasTAT() {
		_, err = e.decideOnTAT(key, limit, quantity, decision)
	} else {
		_, err = e.decideOnState(limitstate.Throttle, key, limit, quantity, decision)
	}
	return err
}

// Take applies one CL.TAKE call, as Throttle does CL.THROTTLE.
func (e *Engine) Take(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	if !limit.HasTAT() {
		return e.applyToState(limitstate.Take, key, limit, quantity, decision)
	}
	entry, stored, err := e.lookUp(key)
	if err == nil {
		err = gcra.Take(stored, e.now, limit, quantity, decision)
	}
	if err != nil {
		return err
	}
	e.noteDecision(key, entry, decision)
	e.countCall(quantity, decision)
	e.carryOut(key, entry, limit, min(quantity, max(1, decision.Taken)), decision)
	return nil
}

// Debit applies one CL.DEBIT call, as Throttle does CL.THROTTLE.
func (e *Engine) Debit(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	if !limit.HasTAT() {
		return e.applyToState(limitstate.Debit, key, limit, quantity, decision)
	}
	entry, stored, err := e.lookUp(key)
	if err == nil {
		err = gcra.Debit(stored, e.now, limit, quantity, decision)
	}
	if err != nil {
		return err
	}
	e.noteDecision(key, entry, decision)
	e.carryOut(key, entry, limit, quantity, decision)
	return nil
}

// DebitLate is Debit for a charge or refund that corrects a call made ageNanos ago. The limit takes it
// only as far as it would still count now. ageNanos must not be negative.
func (e *Engine) DebitLate(key *Key, limit *gcra.Limit, quantity, ageNanos int64, decision *gcra.Decision) error {
	if limit.HasTAT() {
		if _, err := e.decideOnTAT(key, limit, 0, decision); err != nil {
			return err
		}
		return e.Debit(key, limit, limitstate.StillCounts(decision.TAT, e.now, limit, quantity, ageNanos), decision)
	}
	entry, value, err := e.lookUpState(key)
	if err == nil {
		err = limitstate.DebitLate(value, e.now, limit, quantity, ageNanos, decision, &e.change)
	}
	if err != nil {
		return err
	}
	e.noteStateDecision(key, entry, decision)
	e.count(key, limit, quantity, decision)
	e.writeCounter(key, entry, limit, quantity, decision)
	return nil
}

// RaiseBucket gives a bucket what is left of tokens that it had used at an earlier time, to the nanosecond. It returns false,
// and changes nothing, if the bucket lacks more than that. No ranking or count of calls has those tokens.
func (e *Engine) RaiseBucket(key *Key, limit *gcra.Limit, used, atNanos int64) (isRaised bool) {
	var then gcra.Decision
	_, stored, err := e.lookUp(key)
	if err != nil || gcra.Debit(atNanos, atNanos, limit, used, &then) != nil || then.TAT <= max(stored, e.now) {
		return false
	}
	e.StoreLeveled(*key, then.TAT, e.levelAfter(limit, &then))
	return true
}

// Schedule applies one CL.SCHEDULE call. gcra.Schedule says what decision means.
func (e *Engine) Schedule(key *Key, limit *gcra.Limit, quantity, maxWaitMillis int64, decision *gcra.Decision) error {
	if limit.Window {
		return gcra.ErrScheduleWindow
	}
	entry, stored, err := e.lookUp(key)
	if err == nil {
		err = gcra.Schedule(stored, e.now, limit, quantity, maxWaitMillis, decision)
	}
	if err != nil {
		return err
	}
	e.noteDecision(key, entry, decision)
	e.countCall(quantity, decision)
	e.sampler.maxWaitMillis = maxWaitMillis
	e.carryOut(key, entry, limit, quantity, decision)
	e.sampler.maxWaitMillis = 0
	return nil
}

// decideOnTAT decides a call under a limit with a TAT, stores nothing, and returns the key's entry.
func (e *Engine) decideOnTAT(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) (keyspace.Entry, error) {
	entry, stored, err := e.lookUp(key)
	if err == nil {
		err = gcra.Decide(stored, e.now, limit, quantity, decision)
	}
	if err == nil {
		e.noteDecision(key, entry, decision)
	}
	return entry, err
}

// lookUp returns the key's entry and the TAT to decide on, and counts a hit or a miss.
func (e *Engine) lookUp(key *Key) (entry keyspace.Entry, storedNanos int64, err error) {
	entry, storedNanos = e.find(key), e.now
	if entry.Exists() {
		storedNanos = *entry.Value()
	} else if e.strings[key.DB] != nil {
		storedNanos, err = e.tatInString(key)
	}
	e.countLookup(storedNanos)
	return entry, storedNanos, err
}

// tatInString returns the TAT to decide on for a key that has none in the first table. As in
// redis-cell, a TAT still counts after its key was given another expiry, until the next write.
func (e *Engine) tatInString(key *Key) (storedNanos int64, err error) {
	_, value := e.findString(key)
	if value == nil {
		return e.now, nil
	}
	if tatNanos, ok := parseTAT(value); ok {
		return tatNanos, nil
	}
	return e.now, ErrWrongType
}

// carryOut counts a decision whose maker has stored nothing yet, and does to the key what it says. The entry is what find returns
// for the key.
func (e *Engine) carryOut(key *Key, entry keyspace.Entry, limit *gcra.Limit, quantity int64, decision *gcra.Decision) {
	e.count(key, limit, quantity, decision)
	switch decision.Write {
	case gcra.Keep:
	case gcra.Remove:
		e.Delete(*key)
	case gcra.Store:
		if before, isStored := e.put(key, entry, decision.TAT, e.levelAfter(limit, decision)); isStored {
			e.decided(key, limit, quantity, before, decision)
		}
	}
}

// count counts a decision on a call that wanted tokens as allowed or as refused.
func (e *Engine) count(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) {
	switch {
	case quantity <= 0:
	case decision.Write == gcra.Store:
		e.countAllowed(key, quantity)
	case decision.Limited:
		e.countRefused(key, limit)
	}
}

// countCall counts a call on one limit, unless it only looks or gives back.
func (e *Engine) countCall(quantity int64, decision *gcra.Decision) {
	if quantity > 0 {
		e.CountCall(decision.Limited && decision.Write != gcra.Store)
	}
}

// CountCall counts a call that its caller has decided with CarryOut or Acquire, which may each be only a
// part of one. Throttle, Take, Schedule and ThrottleAll count their own.
func (e *Engine) CountCall(isRefused bool) {
	if isRefused {
		e.stats.RefusedCalls++
	} else {
		e.stats.AllowedCalls++
	}
}
