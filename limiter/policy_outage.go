package limiter

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/unknownpolicy"
	"github.com/cellserver/cellserver/limiter/internal/policymemory"
	"github.com/cellserver/cellserver/limiter/internal/store"
	"github.com/cellserver/cellserver/limiter/internal/undecided"
)

// This file decides on policies without the store. It turns them into ordinary limits, whose failure
// modes do the rest.

// failsClosed reports whether a failure of the store would refuse the call whatever it has used.
func (p *policyCall) failsClosed() bool {
	switch {
	case p.last.Rules != nil:
		return slices.ContainsFunc(p.last.Rules.limits, func(lim policyLimit) bool { return lim.OnFailure == FailClosed })
	case len(p.Fallback) > 0 && p.OnFailure != FailClosed:
		return slices.ContainsFunc(p.Fallback, func(lim Limit) bool { return lim.OnFailure == FailClosed && !lim.Unlimited })
	}
	return p.OnFailure != FailOpen
}

// checkWithoutStore decides on the request's rules and policies, all or nothing.
func (r *request) checkWithoutStore() {
	for i := 0; i < len(r.policies) && store.NoRoom(r.Err); i++ { // a full store still tells its limits
		r.learnLimits(&r.policies[i])
	}
	if r.repeatBlock() || !r.addStandIns() {
		return
	}
	if r.acquiring && !r.refused() && !r.takePlacesLocally() {
		r.Err, r.Decisive = ErrClosed, max(r.Decisive, 0)
		return
	}
	if !r.refused() {
		r.askLocal()
	}
	r.concludeWithoutStore()
	r.countUnlimited()
}

// hasOneCaller reports whether the request's policies are all for the same caller.
func (r *request) hasOneCaller() bool {
	for i := 1; i < len(r.policies); i++ {
		if r.policies[i].Key != r.policies[0].Key {
			return false
		}
	}
	return true
}

// repeatBlock refuses the call for the remembered block or ban that ends last, if there is one.
func (r *request) repeatBlock() (blocked bool) {
	var longest *policyCall
	var until time.Duration
	for i := range r.policies {
		if p := &r.policies[i]; p.last.BlockedUntil > until {
			longest, until = p, p.last.BlockedUntil
		}
	}
	switch now := r.now(); {
	case until == policymemory.Forever:
		r.block(longest, SourceLocal, 0)
	case until > now:
		r.block(longest, SourceLocal, roundUp(until-now))
	}
	return r.Blocked
}

func (p *policyCall) fallbackStatus(lim Limit) Status {
	lim.Name = p.Name + "/" + cmp.Or(lim.Name, "fallback")
	return p.status(lim, "")
}

// usesFallback reports whether the Fallback stands in for a policy whose limits are unknown.
func (r *request) usesFallback(p *policyCall) bool {
	switch {
	case len(p.Fallback) == 0, p.fallsBackOnPlaces() && !r.acquiring:
		return false
	case p.OnFailure == FailOpen: // a mistake would make its Fallback refuse
		return r.mistakeIn(undecided.Name{Text: p.Name, IsPolicy: true}, r.Err) == nil
	}
	return r.remote == nil || p.OnFailure != FailClosed
}

// addStandIns gives the request the limits that stand in for its policies, and applies the failure
// modes of all. It reports false, and refuses the call, if they are more than a call can have.
func (r *request) addStandIns() (ok bool) {
	for i := range r.policies {
		p := &r.policies[i]
		switch {
		case p.last.Rules != nil && (r.acquiring || !p.last.Rules.places):
			for _, lim := range p.last.Rules.limits {
				r.Limits = append(r.Limits, p.status(lim.Limit, lim.text))
			}
		case r.usesFallback(p):
			for _, lim := range p.Fallback {
				r.Limits = append(r.Limits, p.fallbackStatus(lim))
			}
		default:
			r.Limits = append(r.Limits, p.status(Limit{Name: p.Name, OnFailure: FailClosed}, ""))
			if p.OnFailure == FailOpen {
				r.Limits[len(r.Limits)-1].OnFailure = FailOpen
			}
			if !r.acquiring && p.fallsBackOnPlaces() {
				r.Err = cmp.Or(r.Err, errNeedsReserve(p.Name))
				r.log.invalid(r.start, errNeedsReserve(p.Name))
			} else if r.remote == nil {
				r.Err = fmt.Errorf("%w %q: a Limiter without a URL needs its Fallback", ErrUnknownPolicy, p.Name)
				r.Err = unknownpolicy.Mark(r.Err, p.Name)
				r.log.invalid(r.start, r.Err)
			}
		}
	}
	for i := range r.Limits {
		s := &r.Limits[i]
		switch {
		case i < r.rules: // it has its item
		case s.Count == 0:
			r.items = append(r.items, item{})
		default:
			if err := r.addItem(s); err != nil {
				r.Err = err
				r.reportOnly(&r.policies[0])
				r.log.invalid(r.start, err)
				return false
			}
		}
		switch {
		case (r.remote == nil || s.OnFailure != FailOpen) && r.refuseIfZero(i):
			r.items[i].group = -1
		case r.remote != nil || s.Count == 0:
			r.items[i].group = 0
		default:
			r.inLocal = append(r.inLocal, i)
		}
	}
	r.fail(0, r.Err)
	return true
}

func (r *request) concludeWithoutStore() {
	r.Source = SourceLocal // also without limits, as for an exempt identity
	r.conclude()
}
