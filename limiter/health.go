package limiter

import (
	"context"
	"errors"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file tells the log and the Observer when failure modes decide in place of the store.

func (l *Limiter) healthChanged(subject string, cause error) {
	if cause != nil || !l.closed.Load() {
		l.log.health(subject, cause)
	}
	if o := l.config.Observer; o != nil {
		o.ObserveHealth(subject, cause)
	}
}

func (l *Limiter) masterChanged(addr string, cause error) {
	l.remote.failedCalls.MasterChanged(cause != nil, l.now())
	l.healthChanged(addr, cause)
}

// noteFailure is given each decision that has an error.
func (r *remote) noteFailure(d *Decision) {
	switch err := d.Err; {
	case d.Source < SourceLocal, errors.Is(err, ErrUnknownPolicy), errors.Is(err, ErrMisconfigured):
	case err != context.Canceled && err != context.DeadlineExceeded && err != ErrClosed:
		r.log.watch.Fault(err)
		r.failedCalls.Failed(err, r.now())
	}
}

func (r *remote) sweepHealth(now time.Duration) {
	r.failedCalls.Sweep(now)
	r.rejected.Sweep(now)
}

// rejectionOf returns the error that the store is known to have for a policy, or nil. It has that
// checked now and then, in the background.
func (l *Limiter) rejectionOf(p *policyCall, reserving bool) error {
	r := l.remote
	if r == nil || !r.rejected.Any() {
		return nil
	}
	probe, cause := r.rejected.Lookup(p.Name, reserving, r.now())
	if probe {
		go r.probePolicy(p.Key, p.Name, r.now()+l.longTimeout())
	}
	return cause
}

// probePolicy relies on wait to note a rejection.
func (r *remote) probePolicy(id, name string, deadline time.Duration) {
	call := r.policyCommand("CL.CHECK", id)
	defer call.Release()
	call.Args, call.Admission = append(call.Args, name, "0"), store.UnlessSilent
	call.Start()
	if _, err := r.wait(r.lifetime, call, deadline, store.PolicyIntegers); err == nil {
		r.rejected.Accepted(name, false)
	}
}
