package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/undo"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// A LimitOrPolicy is a [Limit] or a [Policy].
type LimitOrPolicy interface{ addTo(*mixedCall) }

func (lim Limit) addTo(c *mixedCall) {
	lim.Key = cmp.Or(lim.Key, c.id)
	c.limits, c.isPolicy = append(c.limits, lim), append(c.isPolicy, false)
}

func (p Policy) addTo(c *mixedCall) {
	c.policies, c.isPolicy = append(c.policies, p), append(c.isPolicy, true)
}

// Decide allows or refuses a call. It takes the Cost of up to 64 limits and policies, from all or from
// none. Each is for its own Key or, if that is empty, for id:
//
//	d := l.Decide(ctx, "{acme}alice", limiter.Policy{Name: "api"}, limiter.Policy{Name: "tokens", Key: "acme", Cost: 600})
//
// The Decision has a Status for each Limit, and those of a Policy in its place. Their Policy and Key say
// whose they are. After a refusal, a Policy that was not asked has none.
//
// On a single server the call is one command. In a cluster it takes a step for each hash slot, in the
// order of the call, and each step has the whole timeout. The first refusal stops the rest, and the earlier
// steps are undone, so list the narrowest caller first. A Limit with Lease or Split is a step of its own.
// So is each caller if the store lacks CL.MCHECK.
func (l *Limiter) Decide(ctx context.Context, id string, limits ...LimitOrPolicy) Decision {
	start := l.now()
	c := l.newMixedCall(id, limits)
	c.undoFunc = undo.From(ctx)
	switch {
	case c.undoFunc != nil:
	case len(c.policies) == 0:
		return l.Allow(ctx, c.limits...)
	case len(c.limits) == 0 && !hasSeveralCallers(id, c.policies):
		return l.Check(ctx, id, c.policies...)
	}
	return c.check(ctx, start)
}

// check decides on a call that is no reservation.
func (c *mixedCall) check(ctx context.Context, start time.Duration) Decision {
	d := c.decide(ctx, start)
	if d.Allowed && c.undoFunc != nil {
		*c.undoFunc = c.undo
	} else {
		for _, s := range c.steps {
			s.release()
		}
		c.all.release()
	}
	c.limiter.observe(ctx, d, c.limiter.since(start))
	return d
}

// A mixedCall is a call of Decide or Reserve. Its limits and policies are known by their position in
// the call, and a set of them has a bit for each position.
type mixedCall struct {
	limiter   *Limiter
	id        string
	reserving bool
	waits     bool          // as in a request
	timeout   time.Duration // the least that each step has
	undoFunc  *undo.Func    // nil unless the caller may take the call back
	limits    []Limit
	policies  []Policy
	isPolicy  []bool // by position

	all   *request // has checked the whole call, and holds the keys of its steps
	steps []*step  // those that were asked
}

func (l *Limiter) newMixedCall(id string, limits []LimitOrPolicy) *mixedCall {
	c := &mixedCall{limiter: l, id: id, isPolicy: make([]bool, 0, len(limits))}
	for _, lim := range limits {
		if lim == nil {
			lim = Limit{} // which is invalid
		}
		lim.addTo(c)
	}
	return c
}

// newRequest makes the request for the whole call.
func (c *mixedCall) newRequest(start time.Duration) *request {
	r := c.limiter.newRequest(start, len(c.limits))
	c.all, r.rules, r.acquiring, r.timeout = r, len(c.limits), c.reserving, max(r.timeout, c.timeout)
	return r
}

func (c *mixedCall) decide(ctx context.Context, start time.Duration) Decision {
	r := c.newRequest(start)
	if r.Err = c.prepare(ctx); r.Err == nil {
		if own := len(r.Limits); r.decideIfUnlisted() {
			d := r.Decision
			d.Limits, r.Limits = slices.Clone(d.Limits), r.Limits[:own] // a reservation needs the call's own, in their order
			return c.inOrder(d)
		}
		for i := range r.Limits {
			r.refuseIfZero(i)
		}
		if r.askDenyCache(); !r.refused() {
			c.askInSteps(ctx)
			return c.merge()
		}
		r.conclude()
	}
	return c.inOrder(r.Decision)
}

// prepare checks the call, and gives its limits and policies their positions.
func (c *mixedCall) prepare(ctx context.Context) error {
	r := c.all
	err := r.prepare(ctx, c.limits)
	if err == nil || len(c.limits) == 0 { // the Decision must name something
		err = r.preparePolicies(ctx, c.id, c.policies)
	}
	if err == nil && len(c.isPolicy) > engine.MaxLimits {
		err, r.Decisive = fmt.Errorf("%w: a call can have only %d limits and policies", ErrInvalidLimit, engine.MaxLimits), 0
		r.log.invalid(r.start, err)
	}
	limits, policies := r.Limits[:r.rules], r.policies
	for position, isPolicy := range c.isPolicy {
		at := uint8(min(position, engine.MaxLimits))
		if !isPolicy {
			limits[0].position, limits = at, limits[1:]
		} else if len(policies) > 0 {
			if s := r.Limits[r.rules:]; len(s) > 0 && s[0].Policy == policies[0].Name && s[0].Key == policies[0].Key {
				s[0].position = at // of the policy at fault
			}
			policies[0].position, policies = at, policies[1:]
		}
	}
	return err
}

// askInSteps stops at the first step that does not allow the call, and then undoes all.
func (c *mixedCall) askInSteps(ctx context.Context) {
	remote := c.limiter.remote
	pending := c.planAll()
	for len(pending) > 0 {
		next := pending[0]
		pending = pending[1:]
		if !next.plain && remote != nil && remote.lacksTriples() {
			pending = append(c.planPlain(next.members), pending...)
			continue
		}
		s := c.newStep(ctx, next.members)
		var err error
		switch mayBeUndone := len(pending) > 0 && !pending[0].last || c.undoFunc != nil; {
		case next.rejection != nil:
			s.state, err = unsent, next.rejection
		case next.plain || remote == nil:
			err = s.askPlainly(ctx)
		case c.reserving:
			err = s.askTriples(ctx, reservationTTL)
		case mayBeUndone:
			err = s.askTriples(ctx, stepTTL)
		case len(s.policies) == 0 || s.rules == 0 && s.hasOneCaller():
			err = s.askPlainly(ctx)
		default:
			err = s.askTriples(ctx, 0)
		}
		if next.rejection == nil && errors.Is(err, ErrUnknownPolicy) {
			if rejected, ok := c.planRejected(next.members, err); ok {
				next.members &^= rejected.members
				pending = append([]plannedStep{rejected, next}, pending...)
				continue
			}
		}
		switch {
		case errors.Is(err, ErrUnsupported) && s.triples != nil:
			pending = append(c.planPlain(next.members), pending...)
			continue
		case store.Replied(err, "CROSSSLOT") && next.number < 0: // the server has become a cluster
			pending = append(c.planTriples(next.members, true), pending...)
			continue
		case err != nil:
			s.failWith(ctx, err)
		}
		if c.steps = append(c.steps, s); !s.Allowed {
			_ = c.undo() // what the store has not got is kept, or reported
			return
		}
	}
	if !c.reserving {
		c.oweUsage()
	}
}

func (c *mixedCall) undo() (err error) {
	for _, s := range c.steps {
		err = cmp.Or(err, s.undo())
	}
	return err
}

func (c *mixedCall) newStep(ctx context.Context, members uint64) *step {
	all := c.all
	r := c.limiter.newRequest(c.limiter.now(), 0)
	r.members, r.timeout, r.acquiring, r.waits = members, all.timeout, c.reserving, c.waits
	if c.reserving || len(c.policies) > 0 {
		r.timeout = max(r.timeout, r.config.PolicyTimeout)
	}
	for i := range all.Limits {
		if r.has(all.Limits[i].position) {
			r.Limits, r.items = append(r.Limits, all.Limits[i]), append(r.items, all.items[i])
		}
	}
	r.rules = len(r.Limits)
	r.policies = make([]policyCall, 0, bits.OnesCount64(members)-r.rules)
	for i := range all.policies {
		if r.has(all.policies[i].position) {
			r.policies = append(r.policies, all.policies[i])
		}
	}
	return &step{request: r}
}

// merge makes one Decision of those of the steps. Only the last can be a refusal.
func (c *mixedCall) merge() Decision {
	d := Decision{Allowed: true, Decisive: -1}
	var asked uint64
	for _, s := range c.steps {
		first := len(d.Limits)
		d.Limits, d.policies = append(d.Limits, s.Limits...), append(d.policies, s.policies...)
		if asked |= s.members; !s.Allowed {
			d.Allowed, d.Blocked, d.RetryAfter, d.Source = false, s.Blocked, s.RetryAfter, s.Source
			d.Decisive, d.Err = first+s.Decisive, cmp.Or(s.Err, d.Err)
			break
		}
		if d.Source, d.Err = max(d.Source, s.Source), cmp.Or(d.Err, s.Err); s.Decisive >= 0 {
			d.consider(first + s.Decisive)
		}
	}
	for i := range c.all.Limits {
		if s := &c.all.Limits[i]; asked&(1<<s.position) == 0 {
			d.Limits = append(d.Limits, *s)
		}
	}
	if !d.Allowed {
		d.policies = c.all.policies // Settle knows their names, and does nothing
	}
	return c.inOrder(d)
}

// inOrder sorts the statuses of d by their position.
func (c *mixedCall) inOrder(d Decision) Decision {
	if d.Decisive >= 0 {
		before, at := 0, d.Limits[d.Decisive].position
		for i := range d.Limits {
			if other := d.Limits[i].position; other < at || other == at && i < d.Decisive {
				before++
			}
		}
		d.Decisive = before
	}
	slices.SortStableFunc(d.Limits, func(a, b Status) int { return cmp.Compare(a.position, b.position) })
	d.reserved = c.reserving
	return d
}
