package limiter

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// Debit takes each limit's Cost even if that overdraws it, for a cost that is known only afterwards
// and has no Decision to settle. An overdrawn limit refuses calls, also Free ones, until the debt
// is paid off or the window ends. The limits are charged one by one, in a single round trip. A Log
// remembers its latest 2,000 tokens.
//
// The Decision is Allowed unless a limit is now overdrawn, is invalid or fails closed. Its
// RetryAfter is the time until there is a token again. As with Settle, the charge is made even if
// ctx has ended, it is never sent twice, and the Observer is not told.
func (l *Limiter) Debit(ctx context.Context, limits ...Limit) Decision {
	return l.transfer(ctx, limits, 1)
}

// Credit is the opposite of Debit: it gives each limit's Cost back, until the limit is full. A
// Window credits its current period, whichever was charged, and Sliding and Log their latest tokens.
func (l *Limiter) Credit(ctx context.Context, limits ...Limit) Decision {
	return l.transfer(ctx, limits, -1)
}

// transfer debits each limit's Cost times sign.
func (l *Limiter) transfer(ctx context.Context, limits []Limit, sign int64) Decision {
	r := l.newRequest(l.now(), len(limits))
	defer r.release()
	if r.Err = r.prepare(context.WithoutCancel(ctx), limits); r.Err != nil {
		return r.Decision
	}
	if l.remote == nil {
		r.decideAllLocally()
	} else {
		r.transferInStore(sign)
	}
	for _, i := range r.inLocal {
		r.transferLocally(i, sign)
	}
	r.conclude()
	return r.Decision
}

func (r *request) transferInStore(sign int64) {
	calls := make([]*store.Call, len(r.items))
	for i := range r.items {
		it := &r.items[i]
		tokens := sign * min(r.Limits[i].Cost, it.rule.maxDebit())
		it.group, calls[i] = i, r.remote.limitCommand("CL.PDEBIT", it.key, it.rule, tokens)
		calls[i].Keep = true
		calls[i].Start()
	}
	for i, call := range calls {
		s, it := &r.Limits[i], &r.items[i]
		if integers, err := r.remote.wait(context.Background(), call, r.deadline(), replyIntegers); err != nil {
			r.fail(i, err)
		} else {
			answer := parseReply(integers, time.Millisecond)
			s.Source, s.Exceeded = SourceStore, answer.first != 0
			s.RetryAfter, s.ResetAfter, s.windowEnd = answer.retryAfter, answer.resetAfter, answer.windowEnd(it.rule, r.start)
			s.setRemaining(answer.remaining)
			r.consider(i)
		}
		call.Release()
		if sign < 0 {
			r.refunded(it.hash, it.rule)
		}
	}
}

func (r *request) transferLocally(i int, sign int64) {
	s := &r.Limits[i]
	share := s.Limit
	share.Cost = 0 // the share need not grow to fit a cost that may overdraw it
	rule := share.localRule(r.config.LocalShare)
	tokens := sign * min(s.Cost, rule.maxDebit())
	g, err := r.local.Debit(r.unixNanos(r.now()), r.items[i].wholeKey, rule.inMilliseconds(), tokens, math.MaxInt64)
	if err != nil { // the debt is already as large as a key can record
		r.Err, s.Source = fmt.Errorf("limiter: %w", err), SourceFailClosed
	} else {
		s.setLocal(&g)
	}
	r.consider(i)
}
