package limiter

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/unknownpolicy"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/policymemory"
	"github.com/cellserver/cellserver/limiter/internal/store"
	"github.com/cellserver/cellserver/limiter/internal/undecided"
)

// This file sends CL.CHECK, and turns its reply and those of its kin into a Decision.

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
	call := r.remote.policyCommand("CL.CHECK", r.policies[0].Key)
	defer call.Release()
	for i := range r.policies {
		p := &r.policies[i]
		call.Args = append(call.Args, p.argument(), strconv.FormatInt(p.Cost, 10))
	}
	sendOwedFirst(ctx, r, call, r.policies[0].Key)
	r.startCall(ctx, call)
	integers, err := r.remote.wait(ctx, call, r.deadline(), store.PolicyIntegers)
	if err != nil {
		r.recordFailure(outbox.DoubtAbout(call, r.start))
		return policyError(err)
	}
	r.readPolicyReply(call, integers)
	return nil
}

// recordFailure is for the command that was to decide on the whole request.
func (r *request) recordFailure(doubt *account.Doubt) {
	for i := range r.rules {
		r.Limits[i].account.RecordFailure(doubt)
	}
	for i := range r.policies {
		r.policies[i].account.RecordFailure(doubt)
	}
}

// belongsTo reports whether a limit of a reply is one of p's.
func (r *request) belongsTo(p *policyCall, limit *store.PolicyLimit) bool {
	if limit.Triple >= 0 {
		return limit.Triple == r.tripleAt(p.position)
	}
	return strings.EqualFold(limit.Policy, p.Name)
}

// policyError marks the store's error for a policy that it lacks, or that only CL.RESERVE can use.
func policyError(err error) error {
	if err != nil && store.RejectedPolicy(err) != "" {
		return unknownpolicy.Mark(fmt.Errorf("%w (%w)", ErrUnknownPolicy, err), store.RejectedPolicy(err))
	}
	return err
}

// readPolicyReply concludes the call from the store's reply, and remembers that for an outage.
func (r *request) readPolicyReply(call *store.Call, integers []int64) {
	status, limits, checking := integers[0], call.Limits(), call.Args[0] != "CL.CHARGE" && call.Args[0] != "CL.SETTLE"
	wait := waitOf(integers[2], time.Millisecond)
	var decisive *store.PolicyLimit
	if i := integers[1]; i >= 0 && i < int64(len(limits)) {
		decisive = &limits[i]
	}
	r.Limits = append(make([]Status, 0, len(limits)), r.Limits[:r.rules]...)
	if status == statusAllowed || status == statusOver {
		r.readRules(limits, decisive, checking, status == statusAllowed)
	}
	for i := range r.policies {
		r.readLimits(&r.policies[i], limits, decisive, checking)
	}

	blocked := status != statusAllowed && (status != statusOver || r.Decisive < 0)
	until, reported := policymemory.Forever, -1
	if wait > 0 {
		until = r.now() + wait
	}
	for i := range r.policies {
		p := &r.policies[i]
		named := decisive != nil && r.belongsTo(p, decisive)
		barred := blocked && (named || decisive == nil && r.hasOneCaller() || r.isMarkedBlocked(p, limits))
		if barred && reported < 0 {
			reported = i
		}
		switch {
		case barred:
			p.last.BlockedUntil, p.last.Banned = until, named
		case !blocked && status == statusOver && checking:
			p.last.BlockedUntil, p.last.Banned = r.endOfNewBan(p, limits), true
		case !blocked:
			p.last.BlockedUntil = 0
		}
		r.remote.rejected.Accepted(p.Name, call.Triples > 1)
		p.last.Asked = r.start
		r.policyMemory().Remember(p.caller(), p.last)
		if p.last.Assigned || p.Plan != "" {
			r.learnLimits(p)
		}
		if checking {
			r.remote.mistakes.Decided(undecided.Name{Text: p.Name, IsPolicy: true})
		}
	}

	r.Source = SourceStore
	switch {
	case blocked && len(r.policies) > 0:
		r.block(&r.policies[max(reported, 0)], SourceStore, wait)
	case status != statusAllowed:
		r.Decisive = max(r.Decisive, 0)
		r.Limits[r.Decisive].Exceeded, r.RetryAfter = true, wait
		if r.Limits[r.Decisive].Algorithm == Concurrency {
			r.shortenWaitForPlace(limits)
		}
	default:
		r.Allowed = true
	}
}

// isMarkedBlocked reports whether a reply to triples says that p's caller is blocked.
func (r *request) isMarkedBlocked(p *policyCall, limits []store.PolicyLimit) bool {
	return slices.ContainsFunc(limits, func(limit store.PolicyLimit) bool {
		return limit.BanMillis < 0 && r.belongsTo(p, &limit)
	})
}

// endOfNewBan returns the end of the ban that a refusal has started in p, or 0.
func (r *request) endOfNewBan(p *policyCall, limits []store.PolicyLimit) (end time.Duration) {
	for i := range limits {
		if limit := &limits[i]; limit.BanMillis > 0 && r.belongsTo(p, limit) {
			end = max(end, r.now()+waitOf(limit.BanMillis, time.Millisecond))
		}
	}
	return end
}

// readLimits adds a Status for each limit of the reply that belongs to p and is enforced.
func (r *request) readLimits(p *policyCall, limits []store.PolicyLimit, decisive *store.PolicyLimit, checking bool) {
	own := make([]*store.PolicyLimit, 0, 8)
	p.last.Assigned = false
	for i := range limits {
		if limit := &limits[i]; r.belongsTo(p, limit) {
			own, p.last.Assigned = append(own, limit), p.last.Assigned || limit.Assigned
		}
	}
	p.exempt = len(own) == 0
	p.last.Assigned = p.last.Assigned || p.exempt
	rules := rulesOf(r.policyMemory(), p.Name, own)
	if p.last.Rules = rules; rules.unreadable {
		p.last.Rules = nil
	}

	var need int64 // tokens for which a limit that refuses has the wait
	if checking {
		need = max(p.Cost, 1)
		p.account.Record(account.InStore, p.Cost, account.Period{At: r.start})
	}
	for i, limit := range slices.DeleteFunc(own, func(limit *store.PolicyLimit) bool { return limit.Shadow }) {
		known, answer := &rules.limits[i], parseReply(limit.Figures[:], time.Millisecond)
		if limit == decisive {
			r.Decisive = len(r.Limits)
		}
		r.Limits = append(r.Limits, p.status(known.Limit, known.text))
		s := &r.Limits[len(r.Limits)-1]
		if known.unreadable { // the figures hold, though the rule is beyond this version
			s.Count, s.Burst, s.Algorithm = limit.Figures[1], limit.Figures[1], Window
		}
		s.Source, s.Exceeded, s.part = SourceStore, answer.first != 0, whole
		s.setRemaining(answer.remaining)
		s.RetryAfter, s.ResetAfter, s.account = answer.retryAfter, answer.resetAfter, p.account
		if s.isZero() { // no reset brings it a token
			s.ResetAfter = 0
		}
		if s.Algorithm == Concurrency {
			s.RetryAfter, s.ResetAfter = min(s.RetryAfter, permitRetryAfter), 0
		}
		if rules.unreadable || s.isZero() || s.Algorithm == Concurrency {
			continue
		}
		r.remember(r.hashOfKey(s), &s.Limit, known.rule, answer, need, r.start)
	}
}
