package policy

import (
	"strconv"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A Choice is the limits that apply to one identity in one policy.
type Choice struct {
	Limits       []*Limit
	Plan         []byte // whose limits they are, in the case that the call had; nil: the policy's own
	PlanAssigned bool   // an assignment has chosen Plan, or has kept the call's plan from applying
	Unknown      bool   // an assignment could not apply, since this node's file lacks it

	// HasDueMove says that a temporary assignment has ended or lacks its note, a parked counter is back in force, or
	// a top-up has yet to Follow its limit to another period.
	HasDueMove bool
}

// A Resolver applies the order of precedence. The zero Resolver is ready, and one goroutine may use it
// at a time.
type Resolver struct {
	limits  []*Limit
	derived map[derivation]*Limit // so that an assignment is not parsed for every call
	timed   *timedLimits

	UsedCalendar *atomic.Bool // unless nil, is set when Rule has parsed a rule that follows the calendar
}

// A derivation is a limit, and an assignment that changes it.
type derivation struct {
	of    *Limit
	kind  byte // the first of the subject
	value string
}

// maxDerived bounds a Resolver's memory, and how long it keeps parts of an old Set alive.
const maxDerived = 8192

// Choose returns the limits for an identity whose call has named calledPlan, which may be empty. An
// override comes before the assigned plan, that before the called one, and that before the policy. The
// billing day and the extras then apply to whichever limits those give.
// now is in Unix ns. The result is valid until the next call.
func (r *Resolver) Choose(s *Set, p *Policy, calledPlan []byte, as Assignments, now int64) (c Choice) {
	if a := as.Find(PlanSubject); a != nil {
		if c.Limits = p.Plan(a.Value); c.Limits != nil {
			c.Plan, c.PlanAssigned = a.Value, true
		} else if !s.HasPlan(a.Value) {
			c.Limits, c.PlanAssigned, c.Unknown = p.Limits, true, true
		}
	}
	if c.Limits == nil && len(calledPlan) > 0 {
		if c.Limits = p.Plan(calledPlan); c.Limits != nil {
			c.Plan = calledPlan
		} else {
			c.Unknown = !s.HasPlan(calledPlan)
		}
	}
	if c.Limits == nil {
		c.Limits = p.Limits
	}
	var cycle []byte
	for i := range as { // in the order of subjects: the billing day, overrides, notes, extras
		a := &as[i]
		if string(a.Subject) == CycleSubject && !as.IsCovered(i) {
			cycle = a.Value
			for j := range c.Limits {
				r.put(&c, r.onCycle(&c, c.Limits[j], cycle))
			}
		} else if policy, name, ok := Overridden(a.Subject); ok && string(policy) == p.Name && !as.IsCovered(i) {
			r.put(&c, r.onCycle(&c, r.Override(p, c.Limits, name, a.Value), cycle))
		} else if policy, name, ok := ToppedUp(a.Subject); ok && string(policy) == p.Name && !as.IsCovered(i) {
			of, _ := Named(c.Limits, name)
			if amount, applies := raises(a, of, now); applies && string(amount) != "0" {
				r.put(&c, r.derive(of, extraSubject, amount, (*Limit).setExtra))
			} else if isStray(a, of, now) {
				c.HasDueMove = true
			} else if of, _ = Named(p.lines, name); of == nil {
				c.Unknown = true
			}
		} else if l := monthEndOf(a, p, c.Limits); l != nil {
			r.put(&c, r.withFixedEnd(l, as.fixedEnd(l, l.KeySuffix)))
		} else if isDueEnd(a, now) || lacksEndNote(p, a, as) || parksAny(a, c.Limits) {
			c.HasDueMove = true
		}
	}
	return c
}

// InForce returns the limit with that name, in lower case, as it applies to an identity whose calls name
// no plan. A limit that only some plans add is returned as under the first of them. The result is nil
// if the policy has no such limit.
func (r *Resolver) InForce(s *Set, p *Policy, name []byte, as Assignments, now int64) *Limit {
	l := p.Limit(r.Choose(s, p, nil, as, now).Limits, name)
	if l != nil && l.Plan != "" && !l.IsAssigned {
		if called, _ := Named(r.Choose(s, p, []byte(l.Plan), as, now).Limits, name); called != nil {
			return called
		}
	}
	return l
}

// Reachable is InForce, but also returns nil if the assigned plan lacks the limit, so that no call meets it.
func (r *Resolver) Reachable(s *Set, p *Policy, name []byte, as Assignments, now int64) *Limit {
	choice := r.Choose(s, p, nil, as, now)
	if own, _ := Named(choice.Limits, name); own == nil && choice.PlanAssigned {
		return nil
	}
	return r.InForce(s, p, name, as, now)
}

// put gives a choice a limit in the place of its namesake. nil stands for one that could not be made.
func (r *Resolver) put(c *Choice, l *Limit) {
	if l == nil {
		c.Unknown = true
	} else if l.IsAssigned {
		r.limits = replace(append(r.limits[:0], c.Limits...), l)
		c.Limits = r.limits
	}
}

// Override returns the named limit with another rule. It keeps the options that it has among limits,
// or else elsewhere in the policy. It returns nil if there is no such limit, or the rule is invalid
// or of the other kind: a rate in place of requests in flight, or the reverse.
func (r *Resolver) Override(p *Policy, limits []*Limit, name, rule []byte) *Limit {
	if of := p.Limit(limits, name); of != nil {
		return r.derive(of, limitSubject, rule, (*Limit).setRule)
	}
	return nil
}

// derive returns a copy of a limit that set has changed by an assignment's value, or nil if set fails.
func (r *Resolver) derive(of *Limit, kind string, value []byte, set func(*Limit, string) bool) *Limit {
	if l, found := r.derived[derivation{of, kind[0], string(value)}]; found {
		return l
	}
	l := new(*of)
	if l.IsAssigned = true; set(l, string(value)) {
		l.complete()
	} else {
		l = nil
	}
	return r.remember(derivation{of, kind[0], string(value)}, l)
}

func (r *Resolver) remember(d derivation, l *Limit) *Limit {
	if r.derived == nil || len(r.derived) >= maxDerived {
		r.derived = make(map[derivation]*Limit)
	}
	r.derived[d] = l
	return l
}

func (l *Limit) setRule(text string) bool {
	rule, err := notation.ParseInPolicy(text)
	l.Rule, l.IsOverride = rule, true
	l.Edit = Edit{}
	return err == nil && rule.Concurrent == l.Concurrent
}

// setExtra stops at the largest count, which a plan that came after the extra can bring near.
func (l *Limit) setExtra(amount string) bool {
	n, err := strconv.ParseInt(amount, 10, 64)
	l.Extra = min(n, l.Rule.MaxCount()-l.Rule.Count)
	return err == nil && n > 0
}
