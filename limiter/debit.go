package limiter

import (
	"context"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// Debit takes each limit's Cost even if that overdraws it, for a cost that is known only afterwards
// and has no Decision to settle. An overdrawn limit refuses calls, also Free ones, until the debt
// is paid off or the window ends. The limits are charged one by one, in a single round trip. A Log
// remembers its latest 2,000 tokens.
//
// The Decision is Allowed unless a limit is now overdrawn, is invalid or fails closed. Its
// RetryAfter is the time until there is a token again. As with Settle, the charge is made even if
// ctx has ended, it is kept while the store is away and never applied twice, and ObserveDecision is
// not called. A debt stops growing at the most that a key can record.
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
		for i := 0; i < len(r.Limits) && r.Err == ErrClosed; i++ {
			l.dropAfterEnd(charge{Name: r.Limits[i].Name, Tokens: sign * r.Limits[i].Cost}, ErrClosed)
		}
		return r.Decision
	}
	for i := range r.Limits {
		r.refuseIfZero(i)
	}
	if l.remote == nil {
		r.decideAllLocally()
	} else {
		r.transferInStore(sign, r.start+l.timeoutWithin(ctx, l.config.Timeout))
	}
	for _, i := range r.inLocal {
		r.transferLocally(i, sign, 0)
	}
	r.conclude()
	return r.Decision
}

func (r *request) transferInStore(sign int64, deadline time.Duration) {
	sendings := make([]outbox.Sending, len(r.items))
	for i := range r.items {
		s, it := &r.Limits[i], &r.items[i]
		if s.isZero() {
			continue
		}
		c := charge{Name: s.Name, Key: string(it.key), Rule: it.rule, Tokens: sign * min(s.Cost, it.rule.MaxDebit())}
		it.group, sendings[i] = i, r.outbox.Send(c)
	}
	for i, sending := range sendings {
		if r.Limits[i].isZero() {
			continue
		}
		s, it := &r.Limits[i], &r.items[i]
		answer, err := replyTo(sending, deadline)
		if err != nil {
			r.fail(i, err)
			continue
		}
		s.Source, s.Exceeded = SourceStore, answer.first != 0
		s.RetryAfter, s.ResetAfter = answer.retryAfter, answer.resetAfter
		s.setRemaining(answer.remaining)
		r.remember(it.wholeHash, &s.Limit, it.rule, answer, 0, r.start)
		r.consider(i)
	}
}

func (r *request) transferLocally(i int, sign int64, age time.Duration) {
	s := &r.Limits[i]
	share := s.Limit
	share.Cost = 0 // the share need not grow to fit a cost that may overdraw it
	r.resume(r.items[i].wholeKey, &share)
	rule := share.localRule(r.config.LocalShare)
	tokens := sign * min(s.Cost, rule.MaxDebit())
	g, err := r.local.DebitLate(r.unixNanos(r.now()), r.items[i].wholeKey, rule.InMilliseconds(), tokens, int64(age))
	if err != nil { // as in askLocal
		r.Err, s.Source = fmt.Errorf("limiter: %w", err), SourceFailClosed
	} else {
		s.setLocal(&g)
	}
	r.consider(i)
}
