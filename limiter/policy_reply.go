package limiter

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends CL.CHECK, and turns its reply and that of CL.CHARGE into a Decision.

// The statuses of a reply. Any other refuses the call as a block does.
const (
	statusAllowed = 0
	statusOver    = 1
)

func (r *remote) policyCommand(name, id string) *store.Call {
	call := r.command(name)
	call.Args, call.Policy = append(call.Args, id), true
	return call
}

func (r *request) checkInStore(ctx context.Context) error {
	call := r.remote.policyCommand("CL.CHECK", r.policies[0].id)
	defer call.Release()
	for i := range r.policies {
		p := &r.policies[i]
		call.Args = append(call.Args, p.argument(), strconv.FormatInt(p.Cost, 10))
	}
	r.startCall(call)
	integers, err := r.remote.wait(ctx, call, r.deadline(), store.PolicyIntegers)
	for i := range r.policies {
		if p := &r.policies[i]; err == nil || call.Unanswered() {
			p.paid, p.unanswered = p.Cost, err != nil
		}
	}
	if err == nil {
		r.readPolicyReply(call, integers)
	}
	return policyError(err)
}

// policyError marks the store's error for a policy that it lacks.
func policyError(err error) error {
	if err != nil && store.Replied(err, "ERR unknown policy") {
		return fmt.Errorf("%w (%w)", ErrUnknownPolicy, err)
	}
	return err
}

// readPolicyReply concludes the call from the store's reply, and remembers that for an outage.
func (r *request) readPolicyReply(call *store.Call, integers []int64) {
	status, limits, checking := integers[0], call.Limits(), call.Args[0] == "CL.CHECK"
	wait := waitOf(integers[2], time.Millisecond)
	var decisive *store.PolicyLimit
	if i := integers[1]; i >= 0 && i < int64(len(limits)) {
		decisive = &limits[i]
	}
	r.Limits = make([]Status, 0, len(limits))
	for i := range r.policies {
		r.readLimits(&r.policies[i], limits, decisive, checking)
	}

	blocked := status != statusAllowed && (status != statusOver || r.Decisive < 0)
	// The reply does not say that a ban begins, but no limit accounts for its wait. Any policy that has
	// refused may be the one that bans.
	banned := status == statusOver && checking && !blocked && wait > r.Limits[r.Decisive].RetryAfter
	until, reported := forever, &r.policies[0]
	if wait > 0 {
		until = r.now() + wait
	}
	for i := range r.policies {
		p := &r.policies[i]
		named := decisive != nil && strings.EqualFold(decisive.Policy, p.Name)
		if named {
			reported = p
		}
		switch {
		case blocked && (named || decisive == nil),
			banned && slices.ContainsFunc(r.Limits, func(s Status) bool { return s.Exceeded && s.Policy == p.Name }):
			p.last.blockedUntil = until
		case !blocked:
			p.last.blockedUntil = 0
		}
		p.last.asked = r.start
		r.policyMemory().remember(p)
	}

	r.Source = SourceStore
	switch {
	case blocked:
		r.block(reported, SourceStore, wait)
	case status == statusOver:
		r.Limits[r.Decisive].Exceeded, r.RetryAfter = true, wait
	default:
		r.Allowed = true
	}
}

// readLimits adds a Status for each limit of the reply that belongs to p and is enforced.
func (r *request) readLimits(p *policyCall, limits []store.PolicyLimit, decisive *store.PolicyLimit, checking bool) {
	own, enforced := 0, make([]*store.PolicyLimit, 0, 8)
	p.last.assigned = false
	for i := range limits {
		if limit := &limits[i]; strings.EqualFold(limit.Policy, p.Name) {
			own, p.last.assigned = own+1, p.last.assigned || limit.Assigned
			if !limit.Shadow {
				enforced = append(enforced, limit)
			}
		}
	}
	p.exempt = own == 0
	p.last.assigned = p.last.assigned || p.exempt
	rules := r.policyMemory().parse(p.Name, enforced)
	if p.last.rules = rules; rules.unreadable {
		p.last.rules = nil
	}

	var need int64 // tokens for which a limit that refuses has the wait
	if checking {
		need = max(p.Cost, 1)
	}
	for i, limit := range enforced {
		known, answer := &rules.limits[i], parseReply(limit.Figures[:], time.Millisecond)
		if limit == decisive {
			r.Decisive = len(r.Limits)
		}
		r.Limits = append(r.Limits, p.status(known.Limit, known.text))
		s := &r.Limits[len(r.Limits)-1]
		if s.Count == 0 { // the figures hold, though the rule is beyond this version
			s.Count, s.Burst, s.Algorithm = limit.Figures[1], limit.Figures[1], Window
		}
		s.Source, s.Exceeded, s.part = SourceStore, answer.first != 0, whole
		s.setRemaining(answer.remaining)
		s.RetryAfter, s.ResetAfter, s.charged = answer.retryAfter, answer.resetAfter, s.Cost
		if rules.unreadable {
			continue
		}
		if s.windowEnd = answer.windowEnd(known.rule, r.start); i == rules.longest {
			p.windowEnd = s.windowEnd
		}
		r.remember(r.hash(r.addKey(s)), &s.Limit, known.rule, answer, need, r.start)
	}
}
