package limiter

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	defaultTTL = 10 * time.Second
	minTTL     = 100 * time.Millisecond // leaves room for a renewal and its retries
	maxTTL     = 24 * time.Hour

	// permitRetryAfter is the wait that a refusal suggests. The store knows only when permits would
	// expire, but nearly all are renewed or released before that.
	permitRetryAfter = time.Second
)

// Acquire is Allow for a call that may have [Concurrency] limits. It takes a place in each of those
// and the tokens of the other limits, all or nothing, and holds the places until the Permit is
// released:
//
//	permit, d := l.Acquire(ctx, limiter.Limit{Name: "export", Key: user, Algorithm: limiter.Concurrency, Count: 2})
//	if !d.Allowed {
//		return errBusy
//	}
//	defer permit.Release()
//
// ctx bounds only the decision, not the Permit. The Permit is nil if the call is refused or has no
// Concurrency limit. Since nobody knows when a place will be free, RetryAfter is a second. To wait for
// one, use [Limiter.ReserveWait].
//
// The places are asked for first and the tokens second, and each step may take [Config.Timeout], as
// may the release of the places after a refusal. Under FailLocal, all permits that this Limiter holds
// count towards its share, also those that the store granted.
func (l *Limiter) Acquire(ctx context.Context, limits ...Limit) (*Permit, Decision) {
	start := l.now()
	r := l.newRequest(start, len(limits))
	defer r.release()
	r.acquiring = true
	if r.Err = r.prepare(ctx, limits); r.Err == nil {
		r.ask(ctx)
		r.oweUsage()
	}
	if !r.Allowed && r.permit != nil {
		r.permit.Release()
		r.permit = nil
		for i := range r.Limits {
			if s := &r.Limits[i]; s.Algorithm == Concurrency && s.Source.Counted() && !s.Exceeded {
				s.Remaining++
			}
		}
	}
	l.observe(ctx, r.Decision, l.since(start))
	return r.permit, r.Decision
}

// concurrencyFault returns what is wrong with a Concurrency limit in particular, or "".
func (lim *Limit) concurrencyFault() string {
	switch {
	case lim.Unlimited:
		return "a Concurrency limit cannot be Unlimited"
	case lim.Count < 1 || lim.Count > limitstate.MaxPermits:
		return "the Count of a Concurrency limit must be from 1 to 1000"
	case lim.Period != 0:
		return "a Concurrency limit has no Period; TTL says how long a permit outlasts its process"
	case lim.TTL < minTTL || lim.TTL > maxTTL || lim.TTL%time.Millisecond != 0:
		return "TTL must be a whole number of milliseconds, from 100 ms to 24 hours"
	case lim.Cost != 1 || lim.Free:
		return "a call takes one place of a Concurrency limit, so it has no other Cost and is not Free"
	case lim.Lease || lim.Split > 1:
		return "a Concurrency limit cannot have Lease or Split"
	}
	return ""
}

func errNeedsAcquire(name string) error {
	return fmt.Errorf("%w %q: only Acquire and Reserve take a Concurrency limit", ErrInvalidLimit, name)
}

// askPermits decides on the Concurrency limits, and puts the places that it gets into r.permit. It
// reports whether ctx ended, or the Limiter was closed, first.
func (r *request) askPermits(ctx context.Context) (cancelled bool) {
	var indexes []int
	for i := range r.Limits {
		if r.Limits[i].Algorithm == Concurrency {
			indexes = append(indexes, i)
		}
	}
	if len(indexes) == 0 {
		return false
	}
	if r.permit = r.newPermit(); r.permit == nil {
		r.Err = ErrClosed
		return true
	}
	defer r.permits.running.Done()
	if r.remote == nil {
		for _, i := range indexes {
			r.acquireLocally(i)
		}
		return false
	}
	calls := make([]*store.Call, len(indexes))
	for n, i := range indexes {
		it := &r.items[i]
		calls[n] = r.remote.command("CL.ACQUIRE")
		calls[n].Args = append(calls[n].Args, string(it.key), strconv.FormatInt(it.rule.Capacity(), 10),
			strconv.FormatInt(r.Limits[i].TTL.Milliseconds(), 10), r.permit.id)
		r.startCall(ctx, calls[n])
	}
	for n, i := range indexes {
		switch err := r.receivePermit(ctx, i, calls[n]); {
		case err == nil:
		case err == ctx.Err():
			r.Err, cancelled = err, true
		default:
			r.failPermit(i, err)
		}
	}
	r.start = r.now() // the other limits have a Timeout of their own
	return cancelled
}

// receivePermit waits for the reply to CL.ACQUIRE for limit i, and releases the call.
func (r *request) receivePermit(ctx context.Context, i int, call *store.Call) error {
	defer call.Release()
	s, key := &r.Limits[i], call.Args[1]
	integers, err := r.remote.wait(ctx, call, r.deadline(), 4) // refused, limit, in flight, wait
	if err != nil {
		if call.Unanswered() {
			r.permit.disown(key, s.TTL)
		}
		return err
	}
	refused := integers[0] != 0
	s.setPlaces(SourceStore, refused, r.items[i].rule.Capacity(), integers[2])
	if !refused {
		r.permit.count(s.Name, key, unlimited)
		r.permit.keep(s.Name, key, s.TTL, r.start)
	}
	r.consider(i)
	return nil
}

// failPermit applies the failure mode of limit i.
func (r *request) failPermit(i int, err error) {
	if r.Err == nil {
		r.Err = err
	}
	switch s := &r.Limits[i]; r.failureMode(s, err) {
	case FailLocal:
		r.acquireLocally(i)
	case FailOpen:
		s.Source = SourceFailOpen
		r.permit.count(s.Name, string(r.items[i].wholeKey), unlimited)
	case FailClosed:
		s.Source = SourceFailClosed
	}
	r.consider(i)
}

func (r *request) acquireLocally(i int) {
	s := &r.Limits[i]
	capacity := s.localRule(r.config.LocalShare).Capacity()
	held, ok := r.permit.count(s.Name, string(r.items[i].wholeKey), capacity)
	s.setPlaces(SourceLocal, !ok, capacity, held)
	r.consider(i)
}

func (s *Status) setPlaces(source Source, refused bool, capacity, held int64) {
	s.Source, s.Exceeded = source, refused
	s.setRemaining(capacity - held)
	if refused && capacity > 0 {
		s.RetryAfter = permitRetryAfter
	}
}
