package limiter

import (
	"context"
	"errors"
	"time"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/local"
)

// ErrClosed is the error of calls on a Limiter that was closed.
var ErrClosed = errors.New("limiter: closed")

// A Limiter decides whether calls may go ahead. It is safe for concurrent use.
type Limiter struct {
	config Config
	local  *local.Table
}

// New returns a Limiter.
func New(config Config) (*Limiter, error) {
	config.setDefaults()
	if err := config.validate(); err != nil {
		return nil, err
	}
	if config.URL != "" {
		return nil, errors.New("limiter: only the in-process mode exists")
	}
	return &Limiter{config: config, local: local.New(config.MaxLocalBytes)}, nil
}

// Close releases the Limiter's memory.
func (l *Limiter) Close() error { l.local.Clear(); return nil }

// Allow takes tokens from all limits or from none.
func (l *Limiter) Allow(ctx context.Context, limits ...Limit) (d Decision) {
	start := time.Now()
	if o := l.config.Observer; o != nil {
		defer func() { o.ObserveDecision(ctx, d, time.Since(start)) }()
	}
	d = Decision{Limits: make([]Status, len(limits)), Decisive: -1}
	var requests []engine.Request
	for i := range limits {
		s := &d.Limits[i]
		s.Limit = limits[i]
		s.setDefaults()
		if d.Err = errors.Join(s.validate(), ctx.Err()); d.Err != nil {
			d.Decisive = i
			return d
		}
		key := l.local.Key(appendKey(nil, l.config.Prefix, &s.Limit, whole))
		requests = append(requests, engine.Request{Key: key, Limit: s.localRule(1).inMilliseconds(), Quantity: s.Cost})
	}
	var decisions []gcra.Decision
	if decisions, d.Err = l.local.Throttle(start.UnixNano(), requests, nil); d.Err != nil {
		return d
	}
	for i, g := range decisions {
		s := &d.Limits[i]
		s.Source, s.Exceeded, s.Remaining = SourceLocal, g.Limited, g.Remaining
		s.RetryAfter = time.Duration(max(g.RetryAfter, 0)) * time.Millisecond
		s.ResetAfter = time.Duration(g.ResetAfter) * time.Millisecond
		d.consider(i)
	}
	d.conclude()
	return d
}
