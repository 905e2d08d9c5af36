package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file begins a decision: it applies the assignments, the block and the bans of each caller.

// prepared returns the Check of CL.CHECK or CL.CHARGE, which it prepares unless that is done.
func (s *Service) prepared(call *Call, isCharge bool) (*Check, error) {
	if call.Prepared != nil {
		return call.Prepared, nil
	}
	_, w := s.on(&call.Key)
	return &w.check, s.Prepare(&w.check, call.Key.DB, call.Args, isCharge)
}

// open chooses the limits of a call, and begins its verdict. w is the worker of the first caller.
func (s *Service) open(w *worker, checks []*Check) (v verdict, err error) {
	limits, hasUnknown := 0, false
	for _, c := range checks {
		own := &s.workers[c.shard]
		if err = s.resolve(own, c); err != nil {
			return v, err
		}
		if own.noteSuffixes(c); c.rule == nil && !c.isExempt && c.isBehind() {
			if err = s.catchUpChosen(own, c); err != nil {
				return v, err
			}
		}
		if c.isExempt {
			c.limits, c.requests, c.isUsual = c.limits[:0], c.requests[:0], false
		} else if c.hasUnknown {
			hasUnknown = true
		}
		limits += len(c.limits)
	}
	if limits > engine.MaxLimits {
		return v, engine.ErrTooManyLimits
	}
	if hasUnknown {
		w.unknown.Add(1)
	}
	w.decisions = slices.Grow(w.decisions[:0], limits)
	v.decisive, limits = -1, 0
	for _, c := range checks {
		c.first, c.decisions = limits, w.decisions[limits:limits+len(c.limits)]
		if limits += len(c.limits); !c.isExempt {
			v.bar(c)
		}
	}
	return v, nil
}

func isExempt(as policy.Assignments) bool {
	return as.Find(policy.ExemptSubject) != nil && as.Find(policy.BlockSubject) == nil
}

// bar adds to a verdict the block and the bans of one caller.
func (v *verdict) bar(c *Check) {
	for i := range c.parts {
		p := &c.parts[i]
		if p.policy.BanSuffix == "" {
			continue
		}
		if end, isBanned := c.engine.Touch(p.banKey); isBanned {
			p.banEnd, v.status = end, statusBarred
			if wait := p.banMillisLeft(c.engine); wait > v.banMillis {
				v.banMillis, v.decisive = wait, c.banningLimit(i)
				v.retryMillis = max(v.retryMillis, wait)
			}
		}
	}
	if c.blockEndMillis != 0 {
		v.status, v.blocked = statusBarred, true
		v.retryMillis = max(v.retryMillis, untilEnd(c.engine, limitstate.Assignment{EndMillis: c.blockEndMillis}))
	}
}

// banMillisLeft returns for how long a ban goes on, rounded up.
func (p *part) banMillisLeft(e *engine.Engine) int64 { return (p.banEnd-e.Now()-1)/nanosPerMilli + 1 }

// untilEnd returns the milliseconds for which an assignment goes on, or never.
func untilEnd(e *engine.Engine, a limitstate.Assignment) int64 {
	if a.EndMillis == limitstate.Lasting {
		return never
	}
	return a.EndMillis - nowMillis(e)
}

// banningLimit returns the index in the call of a part's first limit with a ban, or -1 if its plan has none.
func (c *Check) banningLimit(part int) int {
	if i := slices.IndexFunc(c.limits, func(l chosen) bool { return l.part == part && l.Ban > 0 }); i >= 0 {
		return c.first + i
	}
	return -1
}
