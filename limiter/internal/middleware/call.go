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

// Settings are those of a server's Config that say what its requests must pass. Each Func says whether
// that function is set.
type Settings struct {
	Limits   []limiter.Limit
	Policies []limiter.Policy

	LimitsFunc, PoliciesFunc, MixedFunc, Reserve bool
}

// Validate is the function of that name for settings that may have policies.
func (s Settings) Validate(l *limiter.Limiter) error {
	given := 0
	for _, isSet := range []bool{len(s.Limits) > 0, s.LimitsFunc, len(s.Policies) > 0, s.PoliciesFunc, s.MixedFunc} {
		if isSet {
			given++
		}
	}
	switch {
	case l == nil:
		return errNoLimiter
	case given != 1:
		return errors.New("set either Limits or LimitsFunc, or else one of Policies, PoliciesFunc and MixedFunc")
	case !s.Reserve && slices.ContainsFunc(s.Policies, fallsBackOnPlaces):
		return errors.New("a policy on requests in flight needs Reserve")
	}
	return errors.Join(limiter.Validate(s.Limits...), limiter.ValidatePolicies(s.Policies...))
}

func fallsBackOnPlaces(p limiter.Policy) bool { return slices.ContainsFunc(p.Fallback, IsConcurrency) }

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

// A Call is what a request must pass: limits, policies or a mix of both.
type Call struct {
	Limits   []limiter.Limit
	Policies []limiter.Policy
	Mixed    []limiter.LimitOrPolicy
	ID       string // for Policies and Mixed
}

// NewCall returns a call with limits, which it copies, with policies or with a mix. It calls key at most
// once.
func NewCall(limits []limiter.Limit, policies []limiter.Policy, mixed []limiter.LimitOrPolicy, key func() string) Call {
	if len(policies) > 0 || len(mixed) > 0 {
		return Call{Policies: policies, Mixed: mixed, ID: key()}
	}
	return Call{Limits: WithKey(limits, key)}
}

// Exempt reports whether there is nothing to decide.
func (c Call) Exempt() bool { return len(c.Limits) == 0 && len(c.Policies) == 0 && len(c.Mixed) == 0 }

// WithoutPlaces returns the call for a message of a stream, which holds its places already. opening is
// the decision on that stream.
func (c Call) WithoutPlaces(opening limiter.Decision) Call {
	limitsPlaces := func(p limiter.Policy) bool {
		return fallsBackOnPlaces(p) || slices.ContainsFunc(opening.Limits, func(s limiter.Status) bool {
			return IsConcurrency(s.Limit) && strings.EqualFold(s.Policy, p.Name)
		})
	}
	c.Limits = slices.DeleteFunc(c.Limits, IsConcurrency)
	c.Policies = slices.DeleteFunc(slices.Clone(c.Policies), limitsPlaces)
	c.Mixed = slices.DeleteFunc(slices.Clone(c.Mixed), func(one limiter.LimitOrPolicy) bool {
		lim, _ := one.(limiter.Limit)
		p, isPolicy := one.(limiter.Policy)
		return IsConcurrency(lim) || isPolicy && limitsPlaces(p)
	})
	return c
}

// An Outcome is a decision, and what its request holds until End.
type Outcome struct {
	limiter.Decision
	Permit      *limiter.Permit
	Reservation *limiter.Reservation
}

// End frees the request's places, and settles its cost.
func (o Outcome) End() {
	o.Permit.Release()
	_ = o.Reservation.Settle() // the Limiter keeps what the store has not got, or reports it
}

// Decide asks l. In shadow mode only this call is marked, and not the handler's own.
func (c Call) Decide(ctx context.Context, l *limiter.Limiter, inShadow, reserve bool) (o Outcome) {
	if inShadow {
		ctx, c = shadow.Mark(ctx), c.inShadow()
	}
	switch {
	case reserve:
		o.Reservation = l.Reserve(ctx, c.ID, slices.Concat(c.Mixed, asMixed(c.Limits), asMixed(c.Policies))...)
		o.Decision = o.Reservation.Decision
	case len(c.Mixed) > 0:
		o.Decision = l.Decide(ctx, c.ID, c.Mixed...)
	case len(c.Policies) > 0:
		o.Decision = l.Check(ctx, c.ID, c.Policies...)
	default:
		o.Permit, o.Decision = l.Acquire(ctx, c.Limits...)
	}
	return o
}

func asMixed[T limiter.LimitOrPolicy](list []T) []limiter.LimitOrPolicy {
	mixed := make([]limiter.LimitOrPolicy, len(list))
	for i := range list {
		mixed[i] = list[i]
	}
	return mixed
}

// hasPolicy is needed because an exempt identity's decision has no limit that names its policies.
func (c Call) hasPolicy(name string) bool {
	isNamed := func(p limiter.Policy) bool { return strings.EqualFold(p.Name, name) }
	return slices.ContainsFunc(c.Policies, isNamed) || slices.ContainsFunc(c.Mixed, func(one limiter.LimitOrPolicy) bool {
		p, isPolicy := one.(limiter.Policy)
		return isPolicy && isNamed(p)
	})
}

type contextKey struct{}

// outcomes lists those of nested middleware, from the innermost.
type outcomes struct {
	Outcome
	call  Call
	outer *outcomes
}

// NewContext returns a context that holds o in addition to the outcomes in ctx.
func (c Call) NewContext(ctx context.Context, o Outcome) context.Context {
	outer, _ := ctx.Value(contextKey{}).(*outcomes)
	return context.WithValue(ctx, contextKey{}, &outcomes{o, c, outer})
}

// FromContext returns the innermost decision in ctx that has a limit or policy of that name, and its
// permit.
func FromContext(ctx context.Context, name string) (limiter.Decision, *limiter.Permit, bool) {
	for o, _ := ctx.Value(contextKey{}).(*outcomes); o != nil; o = o.outer {
		if o.call.hasPolicy(name) || slices.ContainsFunc(o.Limits, func(s limiter.Status) bool { return s.Name == name }) {
			return o.Decision, o.Permit, true
		}
	}
	return limiter.Decision{}, nil, false
}

// ReservationFromContext returns the innermost reservation in ctx, or nil.
func ReservationFromContext(ctx context.Context) *limiter.Reservation {
	for o, _ := ctx.Value(contextKey{}).(*outcomes); o != nil; o = o.outer {
		if o.Reservation != nil {
			return o.Reservation
		}
	}
	return nil
}
