package undo

import "context"

// A Func gives back what a call has taken. It may be called once, within a few seconds. The error is
// only for information: what has not reached the store is sent later, or is reported as dropped.
type Func func() error

type key struct{}

// With returns a context with which Limiter.Decide sets *f if it allows the call.
func With(ctx context.Context, f *Func) context.Context { return context.WithValue(ctx, key{}, f) }

// From returns what was passed to With, or nil.
func From(ctx context.Context) *Func {
	f, _ := ctx.Value(key{}).(*Func)
	return f
}
