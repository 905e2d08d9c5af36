package policy

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/notation"
)

// What an assignment is about. An identity has at most one lasting and one temporary assignment with
// each subject. These are stored, and must not change.
const (
	PlanSubject   = "p" // the value is the plan's name
	BlockSubject  = "b"
	ExemptSubject = "e"
	limitSubject  = "l" // followed by policy:limit; the value is a rule in canonical text
)

// LimitSubject returns the subject of an override.
func LimitSubject(policy, limit []byte) string {
	return limitSubject + notation.Lower(string(policy)+":"+string(limit))
}

// Overridden reverses LimitSubject.
func Overridden(subject []byte) (policy, limit []byte, isOverride bool) {
	if names, isOverride := bytes.CutPrefix(subject, []byte(limitSubject)); isOverride {
		return bytes.Cut(names, []byte(":"))
	}
	return nil, nil, false
}

// Assignments are those of one identity that have not ended. Of two with one subject, the temporary
// one comes first.
type Assignments []limitstate.Assignment

// Find returns the assignment that is in force for a subject, or nil.
func (as Assignments) Find(subject string) *limitstate.Assignment {
	for i := range as {
		if string(as[i].Subject) == subject {
			return &as[i]
		}
	}
	return nil
}

// IsCovered reports whether a temporary assignment lies over the i-th.
func (as Assignments) IsCovered(i int) bool {
	return i > 0 && bytes.Equal(as[i-1].Subject, as[i].Subject)
}

// A Choice is the limits that apply to one identity in one policy.
type Choice struct {
	Limits       []*Limit
	Plan         []byte // whose limits they are, in the case that the call had; nil: the policy's own
	PlanAssigned bool   // an assignment has chosen Plan, or has kept the call's plan from applying
	Unknown      bool   // a plan or override could not apply, since this node's file lacks it
}

// A Resolver applies the order of precedence. The zero Resolver is ready, and one goroutine may use it
// at a time.
type Resolver struct {
	limits    []*Limit
	overrides map[override]*Limit // so that a rule is not parsed for every call
}

type override struct {
	of   *Limit
	rule string
}

// maxOverrides bounds a Resolver's memory, and how long it keeps parts of an old Set alive.
const maxOverrides = 4096

// Choose returns the limits for an identity whose call has named calledPlan, which may be empty. An
// override comes before the assigned plan, that before the called one, and that before the policy.
// The result is valid until the next call.
func (r *Resolver) Choose(s *Set, p *Policy, calledPlan []byte, as Assignments) (c Choice) {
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
	for i := range as {
		policy, name, isOverride := Overridden(as[i].Subject)
		if !isOverride || string(policy) != p.Name || as.IsCovered(i) {
			continue
		}
		if l := r.Override(p, c.Limits, name, as[i].Value); l != nil {
			r.limits = replace(append(r.limits[:0], c.Limits...), l)
			c.Limits = r.limits
		} else {
			c.Unknown = true
		}
	}
	return c
}

// Override returns the named limit with another rule. It keeps the options that it has among limits,
// or else elsewhere in the policy. It returns nil if there is no such limit, or the rule is invalid.
func (r *Resolver) Override(p *Policy, limits []*Limit, name, rule []byte) *Limit {
	of, _ := Named(limits, name)
	if of == nil {
		if of, _ = Named(p.lines, name); of == nil {
			return nil
		}
	}
	if l := r.overrides[override{of, string(rule)}]; l != nil {
		return l
	}
	l := *of
	var err error
	if l.Rule, err = notation.Parse(string(rule)); err != nil {
		return nil
	}
	l.IsOverride = true
	l.complete()
	if r.overrides == nil || len(r.overrides) >= maxOverrides {
		r.overrides = make(map[override]*Limit)
	}
	r.overrides[override{of, string(rule)}] = &l
	return &l
}
