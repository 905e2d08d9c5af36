package account

import (
	"context"
	"time"
)

// A Verdict says what the store has done with a call's estimate.
type Verdict uint8

// A late reply tells the first two apart. Without one, the verdict is Unknown.
const (
	NotTaken Verdict = iota
	Taken
	Unknown
)

// Split returns the tokens to send for a call's cost, and those by which the store may then be wrong.
func (v Verdict) Split(estimate, cost int64) (send, drop int64) {
	switch {
	case v == NotTaken:
		return cost, 0
	case v == Taken:
		return cost - estimate, 0
	case cost < estimate: // a refund could give back what was never taken
		return 0, cost - estimate
	}
	return cost - estimate, estimate
}

// A Doubt is a command that was sent, and not answered in time.
type Doubt struct {
	Asked time.Duration

	// Await is for whoever pays a Debt. It always gives the same verdict, and may block until ctx ends.
	Await func(ctx context.Context) Verdict
}

type stage uint8

const (
	nothingOwed stage = iota
	firstReport
	laterReport
)

// A Debt is a cost of a call that the store has not decided. The zero value is none.
type Debt struct {
	Doubt          *Doubt // nil if the store has not got the call
	Estimate, Cost int64
	Period         Period // that a refund goes to

	stage  stage
	before int64 // the cost in the last report
}

// Split returns the tokens to keep for the store and those to drop, beyond those of earlier reports.
func (d Debt) Split(v Verdict) (keep, drop int64) {
	keep, drop = v.Split(d.Estimate, d.Cost)
	if d.stage == laterReport {
		kept, dropped := v.Split(d.Estimate, d.before)
		return keep - kept, drop - dropped
	}
	return keep, drop
}
