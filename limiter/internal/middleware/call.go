package middleware

import (
	"context"
	"errors"
	"slices"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
)

// Validate checks the settings that both transports have. hasFunc says whether LimitsFunc is set.
func Validate(l *limiter.Limiter, fixed []limiter.Limit, hasFunc bool) error {
	switch {
	case l == nil:
		return errors.New("the Limiter is nil")
	case hasFunc == (len(fixed) > 0):
		return errors.New("set either Limits or LimitsFunc")
	}
	return limiter.Validate(fixed...)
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

// Acquire asks l. In shadow mode only this call is marked, and not the handler's own.
func Acquire(
	ctx context.Context, l *limiter.Limiter, limits []limiter.Limit, inShadow bool,
) (*limiter.Permit, limiter.Decision) {
	if inShadow {
		ctx = shadow.Mark(ctx)
	}
	return l.Acquire(ctx, limits...)
}

type contextKey struct{}

// decisions lists the decisions of nested middleware, from the innermost.
type decisions struct {
	limiter.Decision
	permit *limiter.Permit
	outer  *decisions
}

// NewContext returns a context that holds d and its permit in addition to the decisions in ctx.
func NewContext(ctx context.Context, d limiter.Decision, permit *limiter.Permit) context.Context {
	outer, _ := ctx.Value(contextKey{}).(*decisions)
	return context.WithValue(ctx, contextKey{}, &decisions{d, permit, outer})
}

// FromContext returns the innermost decision in ctx that has a limit of that name, and its permit.
func FromContext(ctx context.Context, name string) (limiter.Decision, *limiter.Permit, bool) {
	for d, _ := ctx.Value(contextKey{}).(*decisions); d != nil; d = d.outer {
		for i := range d.Limits {
			if d.Limits[i].Name == name {
				return d.Decision, d.permit, true
			}
		}
	}
	return limiter.Decision{}, nil, false
}
