package limiter

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	// reservationTTL is how long the store keeps the ticket of a reservation open. The Limiter stops
	// using a ticket ticketMargin before that.
	reservationTTL = 24 * time.Hour
	ticketMargin   = time.Minute

	// stepTTL is for a step of Decide, whose ticket is needed only until the later steps have passed.
	stepTTL = 5 * time.Second
)

// A stepState says what the store knows of a step, and so how it is settled. The libraries for Python
// and Node have the same states.
type stepState uint8

const (
	plain       stepState = iota // it has no ticket: a plain charge of the difference
	unsent                       // its command never took effect, or there is no URL: a kept charge
	open                         // the store has confirmed its ticket: by that
	unconfirmed                  // its command got no reply, or an error that may pass: by its ticket
	ended                        // the store has refused it, or it is settled: not at all
)

// A step is the limits and policies of a mixedCall that one command decides.
type step struct {
	*request
	state   stepState
	ticket  string
	triples []triple      // at their estimates
	lease   time.Duration // the shortest of its places in the store, or 0
	usable  atomic.Int64  // the instant until which the ticket is certain to be open, if it ever was
}

// askPlainly decides the step as Allow, Acquire or Check would. After an error nothing is decided yet.
func (s *step) askPlainly(ctx context.Context) error {
	if s.remote == nil {
		s.state = unsent
	}
	switch {
	case len(s.policies) == 0:
		s.ask(ctx)
	case s.remote == nil:
		s.checkWithoutStore()
	default:
		return s.checkInStore(ctx)
	}
	return nil
}

// askTriples decides the step by CL.RESERVE with a ticket that lasts for ttl, or by CL.MCHECK if that is
// 0. After an error nothing is decided yet.
func (s *step) askTriples(ctx context.Context, ttl time.Duration) error {
	s.triples = s.newTriples()
	var call *store.Call
	if ttl == 0 {
		call = s.remote.triplesCommand(s.triples, "CL.MCHECK")
	} else {
		s.ticket = rand.Text()
		s.confirm(s.start, ttl)
		call = s.remote.triplesCommand(s.triples, "CL.RESERVE", s.ticket, millis(ttl))
	}
	defer call.Release()
	for i := range s.triples {
		sendOwedFirst(ctx, s.request, call, s.triples[i].Key)
	}
	s.startCall(ctx, call)
	integers, err := s.remote.wait(ctx, call, s.deadline(), store.PolicyIntegers)
	switch {
	case ttl == 0:
	case err == nil && integers[0] == statusAllowed:
		s.state = open
	case err == nil:
		s.state = ended
	case call.MayHoldTicket(err):
		s.state = unconfirmed
	default:
		s.state = unsent
	}
	if err != nil {
		s.recordFailure(outbox.DoubtAbout(call, s.start))
		return policyError(err)
	}
	if policy := policyWithPlaces(call.Limits()); policy != "" && !s.acquiring {
		err := errNeedsReserve(policy) // as CL.MCHECK would have answered
		s.remote.rejected.Note(err, s.now())
		if s.log.rejected(s.now(), err); s.state == open {
			_ = s.outbox.Settle(s.settlementAt(nil), s.config.PolicyTimeout, outbox.IgnoreReply) // it is kept, or reported
		}
		s.state = unsent
		return err
	}
	if s.readPolicyReply(call, integers); s.state == open {
		s.lease = leaseOf(call.Limits())
		s.takePlacesLocally() // if the Limiter is closed, Reserve notices that too
	}
	return nil
}

// confirm records that the store keeps the ticket for ttl from a command that was sent after asked.
func (s *step) confirm(asked, ttl time.Duration) {
	s.usable.Store(int64(asked + max(ttl-ticketMargin, stepTTL)))
}

// failWith decides a step that the store has not.
func (s *step) failWith(ctx context.Context, err error) {
	switch s.Err = err; {
	case err != ctx.Err():
		if s.checkWithoutStore(); s.ticket != "" {
			// Renewing keeps the places that a slow store has granted, or takes those that it never got to.
			s.lease = shortestTTL(s.Limits)
		}
	case len(s.policies) > 0:
		s.reportOnly(&s.policies[0])
	default:
		s.Decisive = 0
	}
}

// undo gives back what the step has taken for a call that does not go ahead.
func (s *step) undo() error {
	if !s.Allowed {
		if s.state == unconfirmed { // the call has waited for this store long enough
			s.outbox.SettleInBackground(s.settlementAt(nil))
		} else {
			s.refundLate()
		}
		s.permit.Release()
		s.state = ended
		return nil
	}
	if s.state == plain && len(s.policies) == 0 {
		s.refund() // which returns tokens to their lease
	}
	for i := range s.Limits {
		if lim := &s.Limits[i]; lim.Source.Counted() && (lim.account.Tokens() > 0 || lim.Algorithm == Concurrency) {
			lim.Remaining = min(lim.Remaining+lim.Cost, lim.Burst)
		}
	}
	return s.settleAt(nil)
}

// costAt returns the cost of a position in costs, of which nil stands for 0 at each.
func costAt(costs []int64, position uint8) int64 {
	if costs == nil {
		return 0
	}
	return costs[position]
}

// settleAt ends a step of a call that was allowed, at the costs of the call's positions. It gives the
// store Config.PolicyTimeout.
func (s *step) settleAt(costs []int64) error {
	defer s.permit.Release()
	defer func() { s.state = ended }()
	if (s.state == open || s.state == unconfirmed) && (!s.acquiring || int64(s.now()) < s.usable.Load()) {
		return s.settleByTicket(costs)
	}
	// A ticket that has ended is unknown to the store, which would charge the whole cost again.
	var errs []error
	for i := range s.rules {
		if lim := &s.Limits[i]; lim.takesTokens() {
			errs = append(errs, s.settle(lim, costAt(costs, lim.position), s.now()+s.config.PolicyTimeout))
		}
	}
	for i := range s.policies {
		p := &s.policies[i]
		errs = append(errs, s.settlePolicy(s.Limits, p, costAt(costs, p.position), s.now()+s.config.PolicyTimeout))
	}
	return errors.Join(errs...)
}

func (s *step) settleByTicket(costs []int64) error {
	asked, timeout := s.now(), s.config.PolicyTimeout
	if s.state == unconfirmed { // the call has waited for this store once already
		timeout = s.leastTimeout
	}
	err := s.outbox.Settle(s.settlementAt(costs), timeout, func(call *store.Call, integers []int64) {
		// The reply goes to a request of its own, for an outage to go on from.
		r := s.newRequest(asked, 0)
		defer r.release()
		r.members, r.rules, r.policies, r.acquiring = s.members, s.rules, slices.Clone(s.policies), s.acquiring
		r.Limits, r.items = s.Limits[:s.rules], append(r.items, s.items[:s.rules]...)
		for i := range r.policies {
			r.policies[i].last = r.policyMemory().Recall(r.policies[i].caller())
		}
		r.readPolicyReply(call, integers)
	})
	errs := []error{policyError(err)}
	for i := range s.Limits {
		// A rule that only a later version can read has no period, and no count in process.
		lim := &s.Limits[i]
		storeFailed := err != nil && lim.shortestPeriod() > 0
		errs = append(errs, s.settleLocally(lim, costAt(costs, lim.position), storeFailed))
	}
	return errors.Join(errs...)
}

func (s *step) settlementAt(costs []int64) *settlement {
	triples := slices.Clone(s.triples)
	for i := range s.rules {
		lim := &s.Limits[i]
		t := &triples[s.tripleAt(lim.position)]
		t.Tokens = costAt(costs, lim.position)
		if t.Rule.Window && lim.Source.Counted() {
			t.SendBy = s.windowEnd(lim, lim.account.Period())
		}
	}
	for i := range s.policies {
		p := &s.policies[i]
		t := &triples[s.tripleAt(p.position)]
		t.Charge = p.charge(costAt(costs, p.position), s.start, s.now(), true)
		t.Settles = true
		if p.limitsPlaces() {
			t.Tokens, t.Estimate = 0, 0 // a place is no token that could be dropped or charged
		}
	}
	now := s.now()
	sendBy := time.Duration(s.usable.Load())
	if costs == nil { // giving back twice does no harm
		sendBy = max(sendBy, now+stepTTL)
	}
	return &settlement{Ticket: s.ticket, Triples: triples, Confirmed: s.state == open, EndedAt: now, SendBy: sendBy}
}
