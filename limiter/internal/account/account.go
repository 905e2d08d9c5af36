package account

import "time"

// A State says who has counted a call's tokens.
type State uint8

const (
	// Untaken means that nobody has. The store is owed the whole cost, if the call goes ahead.
	Untaken State = iota

	// InStore means that the store has decided.
	InStore

	// Leased means that they came from a lease, and so the store has them.
	Leased

	// Local means that this process has decided. A store is owed the whole cost.
	Local

	// InDoubt means that the store has got the call and has not answered, so it may have the estimate.
	InDoubt

	// LocalInDoubt is InDoubt for a call that this process has then decided.
	LocalInDoubt
)

func (s State) inStore() bool { return s == InStore || s == Leased }
func (s State) local() bool   { return s == Local || s == LocalInDoubt }

// A Period says when tokens were taken, so that a refund goes to no later window.
type Period struct {
	At        time.Duration
	WindowEnd time.Duration // as the store has told it, or 0 if it is that of the window around At
}

// An Account is comparable, and its zero value is Untaken.
type Account struct {
	state    State
	reported bool  // Correct has been called
	tokens   int64 // that are counted, or were last reported
	period   Period
	doubt    *Doubt
}

// Record notes that the store, a lease or this process has decided, and has taken so many tokens.
func (a *Account) Record(state State, tokens int64, period Period) {
	if state == Local && a.doubt != nil {
		a.state, a.tokens, a.period = LocalInDoubt, tokens, period
		return
	}
	*a = Account{state: state, tokens: tokens, period: period}
}

// RecordFailure notes that the store has not decided. doubt is nil if it has certainly taken nothing.
func (a *Account) RecordFailure(doubt *Doubt) {
	*a = Account{}
	if doubt != nil {
		a.state, a.doubt = InDoubt, doubt
	}
}

// State returns who has counted the call.
func (a *Account) State() State { return a.state }

// Tokens returns what the call has paid so far.
func (a *Account) Tokens() int64 { return a.tokens }

// Period returns when the first of them were taken.
func (a *Account) Period() Period { return a.period }

// A Correction is what must be done about a change of cost. Negative tokens are a refund.
type Correction struct {
	Send  int64 // to the store, now
	Local int64 // to book in process
	Keep  Debt  // for when the store is back

	Period      // of the tokens in Send and Local
	First  bool // the call had paid nothing, so the reply to Send tells its window; see Confirm
}

// InProcess returns the part of c that is for this process, with Send if it stands in for the store.
func (c Correction) InProcess(standIn bool) Correction {
	if standIn {
		c.Local += c.Send
	}
	return Correction{Local: c.Local, Period: c.Period}
}

// Correct brings the account to the real cost of a call that was allowed with this estimate.
func (a *Account) Correct(estimate, cost int64, now time.Duration) Correction {
	debt := Debt{Doubt: a.doubt, Estimate: estimate, Cost: cost, stage: firstReport}
	if a.reported {
		debt.stage, debt.before = laterReport, a.tokens
	}
	if a.tokens == 0 {
		a.period = Period{At: now}
	}
	c := a.change(cost)
	a.reported, debt.Period = true, a.period
	if a.doubt != nil {
		debt.Period = Period{At: a.doubt.Asked}
	}
	if !a.state.inStore() {
		c.Keep = debt
	}
	return c
}

// Cancel gives back what is known to be counted, for a call that another limit has refused.
func (a *Account) Cancel() Correction { return a.change(0) }

// Abandon gives back the estimate of a call that has not passed, if the store takes it after all. Any cost
// above 1 may be an estimate.
func (a *Account) Abandon(estimate int64) Correction {
	if a.doubt == nil || estimate <= 1 {
		return Correction{}
	}
	return Correction{Keep: a.Correct(estimate, 0, a.period.At).Keep}
}

func (a *Account) change(cost int64) Correction {
	c := Correction{Period: a.period, First: a.tokens == 0}
	switch {
	case a.state.inStore():
		c.Send = cost - a.tokens
	case a.state.local():
		c.Local = cost - a.tokens
	}
	a.tokens = cost
	return c
}

// Confirm takes the end of the window from the store's reply to a correction.
func (a *Account) Confirm(c Correction, windowEnd time.Duration) {
	if c.First {
		a.period.WindowEnd = windowEnd
	}
}

// Unpaid returns the tokens to drop if a cost comes too late for the store.
func (a *Account) Unpaid(cost int64) int64 {
	if a.state.inStore() || a.reported {
		return cost - a.tokens
	}
	return cost
}
