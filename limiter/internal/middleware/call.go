package middleware

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
)

// Validate checks the settings that both transports have. hasFunc says whether LimitsFunc is set.
func Validate(l *limiter.Limiter, fixed []limiter.Limit, hasFunc bool) error {
	switch {
	case l == nil:
		return errNoLimiter
	case hasFunc == (len(fixed) > 0):
		return errors.New("set either Limits or LimitsFunc")
	}
	return limiter.Validate(fixed...)
}

var errNoLimiter = errors.New("the Limiter is nil")

// ValidateWithPolicies is Validate for settings that may have Policies or PoliciesFunc instead.
func ValidateWithPolicies(
	l *limiter.Limiter, limits []limiter.Limit, limitsFunc bool, policies []limiter.Policy, policiesFunc bool,
) error {
	switch hasLimits := len(limits) > 0 || limitsFunc; {
	case len(policies) == 0 && !policiesFunc && hasLimits:
		return Validate(l, limits, limitsFunc)
	case l == nil:
		return errNoLimiter
	case hasLimits || policiesFunc == (len(policies) > 0):
		return errors.New("set either Limits or LimitsFunc, or else either Policies or PoliciesFunc")
	}
	return limiter.ValidatePolicies(policies...)
}

// WithKey returns a copy of limits in which every empty Key is the result of key. It calls key at
// most once.
func WithKey(limits []limiter.Limit, key func() string) []limiter.Limit {
	limits = slices.Clone(limits)
	caller, known := "", false
	for i := range limits {
		if limits[i].Key != "" {
			continue
		}
		if !known {
			caller, known = key(), true
		}
		limits[i].Key = caller
	}
	return limits
}

// IsConcurrency reports whether a limit is on calls in flight.
func IsConcurrency(lim limiter.Limit) bool { return lim.Algorithm == limiter.Concurrency }

// A Call is what a request must pass: limits, or policies for an identity.
type Call struct {
	Limits   []limiter.Limit
	Policies []limiter.Policy
	ID       string
}

// NewCall returns a call with limits, which it copies, or with policies. It calls key at most once.
func NewCall(limits []limiter.Limit, policies []limiter.Policy, key func() string) Call {
	if len(policies) > 0 {
		return Call{Policies: policies, ID: key()}
	}
	return Call{Limits: WithKey(limits, key)}
}

// Exempt reports whether there is nothing to decide.
func (c Call) Exempt() bool { return len(c.Limits) == 0 && len(c.Policies) == 0 }

// Decide asks l. In shadow mode only this call is marked, and not the handler's own.
func (c Call) Decide(ctx context.Context, l *limiter.Limiter, inShadow bool) (*limiter.Permit, limiter.Decision) {
	if inShadow {
		ctx = shadow.Mark(ctx)
	}
	if len(c.Policies) > 0 {
		return nil, l.Check(ctx, c.ID, c.Policies...)
	}
	return l.Acquire(ctx, c.Limits...)
}

type contextKey struct{}

// decisions lists the decisions of nested middleware, from the innermost.
type decisions struct {
	limiter.Decision
	policies []limiter.Policy // an exempt identity's decision has no limit that names them
	permit   *limiter.Permit
	outer    *decisions
}

// NewContext returns a context that holds d and its permit in addition to the decisions in ctx.
func (c Call) NewContext(ctx context.Context, d limiter.Decision, permit *limiter.Permit) context.Context {
	outer, _ := ctx.Value(contextKey{}).(*decisions)
	return context.WithValue(ctx, contextKey{}, &decisions{d, c.Policies, permit, outer})
}

// FromContext returns the innermost decision in ctx that has a limit or policy of that name, and its
// permit.
func FromContext(ctx context.Context, name string) (limiter.Decision, *limiter.Permit, bool) {
	for d, _ := ctx.Value(contextKey{}).(*decisions); d != nil; d = d.outer {
		if slices.ContainsFunc(d.policies, func(p limiter.Policy) bool { return strings.EqualFold(p.Name, name) }) {
			return d.Decision, nil, true
		}
		for i := range d.Limits {
			if d.Limits[i].Name == name {
				return d.Decision, d.permit, true
			}
		}
	}
	return limiter.Decision{}, nil, false
}
