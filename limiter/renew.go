package limiter

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file keeps a Permit's places in the store. Unlike a charge, CL.RENEW and CL.RELEASE may be
// repeated, and a renewal that arrives after the release does nothing. They ignore the breaker: a store
// that is too slow for decisions still serves them.

const (
	// renewalsPerTTL leaves two thirds of the TTL for trying again.
	renewalsPerTTL = 3

	// triesPerTTL sets the pause after a renewal has failed.
	triesPerTTL = 20
)

// keep renews a place that the store granted to a call made at asked, and releases it when the
// Permit ends.
func (p *Permit) keep(name, key string, ttl, asked time.Duration) {
	l, returned := p.limiter, make(chan struct{})
	p.returned = append(p.returned, returned)
	l.permits.running.Go(func() {
		if lost := p.renew(key, ttl, asked); lost {
			if o := l.permitObserver; o != nil {
				o.ObservePermitLost(name)
			}
			p.lose()
		}
		// Even a lost place may be there, if only the replies to its renewals were lost.
		<-p.holding.Done()
		l.outbox.Release(key, p.id, ttl)
		close(returned)
	})
}

// disown releases a place that the store may have granted, though its reply did not arrive.
func (p *Permit) disown(key string, ttl time.Duration) {
	p.limiter.permits.running.Go(func() { p.limiter.outbox.Release(key, p.id, ttl) })
}

// renew returns when the Permit ends or the place is lost. The TTL counts from before each command,
// so the holder learns of a loss no later than the store frees the place.
func (p *Permit) renew(key string, ttl, asked time.Duration) (lost bool) {
	l := p.limiter
	expires, next := asked+ttl, asked+ttl/renewalsPerTTL
	for l.sleepUntil(p.holding, next) == nil && p.holding.Err() == nil {
		if asked = l.now(); asked >= expires {
			return true
		}
		ctx, cancel := context.WithDeadline(p.holding, l.epoch.Add(expires))
		held, err := p.renewInStore(ctx, asked+l.longTimeout(), key, ttl)
		cancel()
		switch {
		case err != nil:
			next = min(l.now()+ttl/triesPerTTL, expires)
		case held:
			expires, next = asked+ttl, asked+ttl/renewalsPerTTL
		default:
			return p.holding.Err() == nil
		}
	}
	return false
}

// renewInStore reports whether the Permit still had its place.
func (p *Permit) renewInStore(ctx context.Context, deadline time.Duration, key string, ttl time.Duration) (held bool, err error) {
	r := p.limiter.remote
	call := r.command("CL.RENEW")
	defer call.Release()
	call.Args, call.Admission = append(call.Args, key, millis(ttl), p.id), store.Always
	call.Start()
	integers, err := r.wait(ctx, call, deadline, 1)
	return err == nil && integers[0] != 0, err
}
