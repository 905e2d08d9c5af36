package limiter

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file has the charges to a policy that say their age, by which the store decides how far each
// limit takes them.

// unknownRules stand in for those of a policy that the store has not told. The backlog keeps a charge to
// it for their period, a day, from when it was handed in.
var unknownRules = []rule{{Window: true, Kind: gcra.Sliding, PeriodMs: (24 * time.Hour).Milliseconds()}}

// appendAge adds AGO to a CL.CHARGE. Rounding up errs towards the period that has ended.
func appendAge(call *store.Call, age time.Duration) {
	call.Args = append(call.Args, "AGO", strconv.FormatInt(roundUp(min(age, maxAge)).Milliseconds(), 10))
}

// lacksAge reports whether err is what cellserver 0.4.0 answers to AGO.
func lacksAge(call *store.Call, err error) bool {
	return len(call.Args) == 6 && call.Args[0] == "CL.CHARGE" && store.Replied(err, "Cell error: Store error: Usage: cl.charge")
}

// withoutAge returns the charge for a store that lacks AGO. Such a store takes it now in all limits, so a
// refund is left out once the longest limit's window has ended.
func (r *remote) withoutAge(c charge) charge {
	now, at := r.epoch.Add(r.now()+refundMargin), r.epoch.Add(c.At)
	c.Late = false
	if c.Tokens < 0 && now.UnixNano() >= c.Rule.WindowEndAt(at.UnixNano()) {
		c.Tokens = 0
	}
	return c
}
