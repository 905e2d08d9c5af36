package limiter

import (
	"cmp"
	"time"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/limiter/internal/account"
)

// This file has the limits whose verdict needs no count: those of 0, and unlimited ones.

// isZero reports whether the limit refuses every call.
func (lim *Limit) isZero() bool { return lim.Count == 0 && lim.MayBeZero }

// maxCount returns the largest Count that the limit's period and algorithm allow.
func (lim *Limit) maxCount() int64 {
	switch {
	case lim.Algorithm == Log:
		return limitstate.MaxLogCount
	case lim.Calendar > Year: // it is invalid
		return 1
	}
	return min(maxTokens, int64(max(lim.shortestPeriod(), time.Nanosecond)))
}

// refuseIfZero decides on limit i, and reports true, if its Count is 0.
func (r *request) refuseIfZero(i int) bool {
	s := &r.Limits[i]
	if s.isZero() {
		s.Source, s.Exceeded = SourceLocal, true
		r.consider(i)
	}
	return s.isZero()
}

// countUnlimited charges an allowed call to its unlimited windows. A bucket's key has its rate, so no
// other limit could find a count there.
func (r *request) countUnlimited() {
	for i := range r.Limits {
		switch s := &r.Limits[i]; {
		case !r.Allowed || !s.Unlimited || s.Algorithm == GCRA:
		case s.Policy == "":
			r.Err = cmp.Or(r.Err, r.settle(s, s.Cost, r.now()+min(r.timeout, r.config.Timeout)))
		default: // a Fallback
			s.account.Record(account.Local, 0, account.Period{})
			r.Err = cmp.Or(r.Err, r.settleLocally(s, s.Cost, false))
		}
	}
}
