package limiter

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file keeps a Reservation's places in the store.

// A renewal repeats a CL.RESERVE. That is the step's own, unless the store never got that or now rejects
// one of its policies. Then the places have a separate ticket, which takes no tokens.
type renewal struct {
	step    *step
	name    string // of the limit; empty for a shadow limit, whose place nobody misses
	ticket  string
	triples []triple
	written bool // a command with the ticket may have reached the store
}

// renewPlaces has the places of the call's steps renewed, until endRenewal.
func (h *heldCall) renewPlaces() {
	var ctx context.Context
	for _, s := range h.steps {
		hasPermit := s.permit != nil && len(s.permit.returned) > 0 // which renews itself
		if ctx == nil && (hasPermit || s.lease > 0) {
			ctx, h.stopRenewal = context.WithCancel(context.Background())
			h.lost = make(chan struct{})
		}
		if hasPermit {
			h.renewing.Go(func() {
				select {
				case <-s.permit.Lost():
					h.lose()
				case <-ctx.Done():
				}
			})
		} else if s.lease > 0 {
			r := newRenewal(s)
			h.renewals = append(h.renewals, r)
			h.renewing.Go(func() { r.run(ctx, h.lose) })
		}
	}
}

func (h *heldCall) lose() { h.loseOnce.Do(func() { close(h.lost) }) }

// endRenewal also frees the places that have a separate ticket.
func (h *heldCall) endRenewal() {
	if h.stopRenewal == nil {
		return
	}
	h.stopRenewal()
	h.renewing.Wait()
	for _, r := range h.renewals {
		r.freeSeparate()
	}
}

func newRenewal(s *step) *renewal {
	r := &renewal{step: s, ticket: s.ticket, triples: s.triples}
	if i := slices.IndexFunc(s.Limits, func(lim Status) bool { return lim.Algorithm == Concurrency }); i >= 0 {
		r.name = s.Limits[i].Name
	}
	if s.state == unsent {
		r.separate(nil)
	}
	return r
}

func (r *renewal) isSeparate() bool { return r.ticket != r.step.ticket }

// separate moves the places to a new ticket, without a policy that the store has rejected.
func (r *renewal) separate(rejection error) {
	r.freeSeparate()
	r.ticket, r.written = rand.Text(), false
	r.triples = slices.DeleteFunc(slices.Clone(r.triples), func(t triple) bool {
		hasPlaces := func(p policyCall) bool { return p.Name == t.Name && p.limitsPlaces() }
		return t.Policy == "" || !slices.ContainsFunc(r.step.policies, hasPlaces) || store.RejectsPolicy(rejection, t.Name)
	})
}

func (r *renewal) freeSeparate() {
	if !r.isSeparate() || !r.written {
		return
	}
	l, triples := r.step.Limiter, slices.Clone(r.triples)
	for i := range triples {
		triples[i].Tokens, triples[i].Estimate = 0, 0
	}
	zero := &settlement{Ticket: r.ticket, Triples: triples, EndedAt: l.now(), SendBy: l.now() + reservationTTL}
	_ = l.outbox.Settle(zero, l.config.PolicyTimeout, outbox.IgnoreReply) // it is kept
}

// run renews until ctx ends. A command that arrives after the settlement does nothing.
func (r *renewal) run(ctx context.Context, lose func()) {
	s := r.step
	lease, lost := s.lease, false
	var expires time.Duration // of the place, or 0 before the store has confirmed one
	if s.state == open {
		expires = s.start + lease
	}
	for next := s.start + lease/renewalsPerTTL; len(r.triples) > 0 && s.sleepUntil(ctx, next) == nil && ctx.Err() == nil; {
		asked := s.now()
		if !r.isSeparate() && int64(asked) >= s.usable.Load() { // it may have ended, and would take the estimates again
			r.separate(nil)
			continue
		}
		held, newLease, err := r.send(ctx)
		next = s.now() + lease/triesPerTTL
		refused := err == nil && (expires == 0 || !r.isSeparate()) // a separate ticket competes with the old place
		switch {
		case held:
			if !r.isSeparate() {
				s.confirm(asked, reservationTTL)
			}
			lease, lost = cmp.Or(newLease, lease), false // the plan may have changed
			next, expires = asked+lease/renewalsPerTTL, asked+lease
		case store.RejectedPolicy(err) != "":
			r.separate(err)
		case !lost && r.name != "" && (refused || expires != 0 && s.now() >= expires):
			lost = true
			s.log.placeLost(s.now(), r.name)
			if o := s.permitObserver; o != nil {
				o.ObservePermitLost(r.name)
			}
			lose()
		}
	}
}

// send ignores the breaker for a place that the store may have, as a Permit's renewal does.
func (r *renewal) send(ctx context.Context) (held bool, lease time.Duration, err error) {
	l := r.step.Limiter
	call := l.remote.triplesCommand(r.triples, "CL.RESERVE", r.ticket, millis(reservationTTL))
	defer call.Release()
	call.Admission = store.Always
	if r.isSeparate() && !r.written {
		call.Admission = store.UnlessSilent
	}
	call.Start()
	integers, err := l.remote.wait(ctx, call, l.now()+l.longTimeout(), store.PolicyIntegers)
	r.written = r.written || err == nil || call.MayHoldTicket(err)
	if err != nil {
		return false, 0, err
	}
	return integers[0] == statusAllowed, leaseOf(call.Limits()), nil
}
