package limiter

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"
)

// ErrSettled is the error for a cost that is reported after its Reservation was settled.
var ErrSettled = errors.New("limiter: the reservation is settled")

// A Reservation is a call whose cost is known only at its end. Its methods are safe for concurrent use.
// They do nothing if the call was refused, or if the Reservation is nil.
type Reservation struct {
	// Decision says whether the call may go ahead. It does not change.
	Decision

	held *heldCall // nil if the call was refused
}

// A heldCall is the state of a Reservation. The Limiter holds it until it is settled, and can notice
// meanwhile that the program has lost the Reservation.
type heldCall struct {
	limiter *Limiter
	owner   weak.Pointer[Reservation]
	steps   []*step
	ended   chan struct{} // closed when the settling is over

	// These are zero without places in the store.
	renewals    []*renewal
	renewing    sync.WaitGroup
	stopRenewal context.CancelFunc
	lost        chan struct{}
	loseOnce    sync.Once

	mu      sync.Mutex
	costs   costSheet
	settled bool
}

// Reserve is [Limiter.Decide] for a call whose cost is known only afterwards. Each Cost is an estimate.
// Report the real cost with Add or Set, and end the call with Settle:
//
//	r := l.Reserve(ctx, user, limiter.Policy{Name: "api"}, limiter.Policy{Name: "tokens", Key: org, Cost: 2000})
//	defer r.Settle()
//	if !r.Allowed {
//		return errLimited
//	}
//	r.Add(750, "tokens")
//
// The store records what it took under a ticket, and books the difference itself. So a settlement is sent
// until it has an answer, and counts once. If the store lacks CL.RESERVE, and for a Limit with Lease or
// Split, the difference is charged as by [Limiter.Settle].
//
// Until it is settled, the Reservation holds a place in each Concurrency limit and in each policy on
// requests in flight, and the Limiter renews those. ctx bounds only the decision. A Reservation that the
// program has lost is settled after the garbage collector has found it.
func (l *Limiter) Reserve(ctx context.Context, id string, limits ...LimitOrPolicy) *Reservation {
	start := l.now()
	r := l.newMixedCall(id, limits).reserve(ctx, start, func() error { return nil })
	l.observe(ctx, r.Decision, l.since(start))
	return r
}

// reserve decides on the call. It undoes one that is allowed if abandoned then returns an error.
func (c *mixedCall) reserve(ctx context.Context, start time.Duration, abandoned func() error) *Reservation {
	l := c.limiter
	c.reserving = true
	if l.reservations.begin() {
		defer l.reservations.deciding.Done()
	}
	r := &Reservation{Decision: c.decide(ctx, start)}
	if !r.Allowed {
		return r
	}
	h := &heldCall{limiter: l, owner: weak.Make(r), steps: c.steps, costs: newCostSheet(c), ended: make(chan struct{})}
	h.renewPlaces()
	if err := abandoned(); err == nil && l.reservations.add(h) {
		r.held = h
	} else {
		h.endRenewal()
		_ = c.undo() // what the store has not got is kept, or reported
		r.Allowed, r.Err, r.Source = false, cmp.Or(err, ErrClosed), SourceNone
	}
	return r
}

// Add adds tokens to the cost that has been reported, which begins at 0. It sends nothing. A limit for
// which nothing is ever reported keeps its estimate.
//
// The tokens go to the limits and policies with these names, for every caller that has them in the call.
// Without names they go to the limit whose estimate is not 1, or else to the one that has a Cost, or else to
// the only one. If several limits could take them, that is an error, as are an unknown name and negative
// tokens. An error charges nothing, and the tokens are logged and reported as dropped.
//
// Tokens that come after Settle get [ErrSettled], and are reported as dropped. Those that come after
// [Limiter.Close] are reported so too, and are no error.
func (r *Reservation) Add(tokens int64, names ...string) error { return r.report(tokens, names, true) }

// Set is like Add, but the tokens replace what has been reported so far.
func (r *Reservation) Set(tokens int64, names ...string) error { return r.report(tokens, names, false) }

func (r *Reservation) report(tokens int64, names []string, adding bool) error {
	if r == nil || r.held == nil {
		return nil
	}
	defer runtime.KeepAlive(r) // so that it is not settled as lost before it has the tokens
	h := r.held
	h.mu.Lock()
	positions, err := h.costs.positionsOf(tokens, names)
	var lost []charge
	for _, i := range positions {
		if change := h.costs.report(i, tokens, adding); h.settled {
			lost = append(lost, charge{Name: h.costs[i].name, Tokens: change})
		}
	}
	h.mu.Unlock()
	h.reportMistake(tokens, names, err)
	for _, c := range lost {
		if h.limiter.closed.Load() {
			h.limiter.dropAfterEnd(c, ErrClosed)
		} else if c.Tokens != 0 {
			err = ErrSettled
			h.limiter.dropAfterEnd(c, err)
		}
	}
	return err
}

// reportMistake tells of a cost that went nowhere, since few programs look at the error of Add.
func (h *heldCall) reportMistake(tokens int64, names []string, err error) {
	switch {
	case err != nil && tokens == 0:
		h.limiter.log.dropped(h.limiter.now(), strings.Join(names, ", "), 0, err)
	case err != nil && len(names) == 0:
		h.limiter.dropped(h.costs.largest(), tokens, err)
	case err != nil:
		for _, name := range names {
			h.limiter.dropped(name, tokens, err)
		}
	}
}

// Lost returns a channel that is closed if the Reservation loses a place before it is settled: its lease
// has ended without a renewal, or the store has refused one. The Limiter goes on trying to get the place
// of a policy back. Work that must never exceed the limit should stop.
func (r *Reservation) Lost() <-chan struct{} {
	if r == nil || r.held == nil {
		return nil
	}
	return r.held.lost
}

// Settle ends the call at the cost that has been reported, and frees its places. Further calls do nothing.
// It takes no context, so a client cannot avoid its cost by disconnecting.
//
// It gives the store [Config.PolicyTimeout] for each step. The error is only for information: a settlement
// without an answer is kept and sent again, and one that is given up goes to the log and to a
// [ChargeObserver].
func (r *Reservation) Settle() error {
	if r == nil || r.held == nil {
		return nil
	}
	defer runtime.KeepAlive(r)
	return r.held.settle()
}

// settle returns once the call is settled, also if another goroutine does that.
func (h *heldCall) settle() (err error) {
	h.mu.Lock()
	again, costs := h.settled, h.costs.totals()
	h.settled = true
	h.mu.Unlock()
	if again {
		<-h.ended
		return nil
	}
	defer close(h.ended)
	h.endRenewal()
	for _, s := range h.steps {
		err = errors.Join(err, s.settleAt(costs))
	}
	h.limiter.reservations.remove(h)
	return err
}

// A reservationTable has the calls that are not settled yet.
type reservationTable struct {
	deciding sync.WaitGroup // calls of Reserve, which undo themselves if Close overtakes them

	mu     sync.Mutex
	closed bool
	open   map[*heldCall]struct{}
}

// begin counts a call in deciding. It reports false if the Limiter is closed.
func (t *reservationTable) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.deciding.Add(1)
	}
	return !t.closed
}

// add reports false if the Limiter is closed.
func (t *reservationTable) add(h *heldCall) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	if t.open == nil {
		t.open = map[*heldCall]struct{}{}
	}
	t.open[h] = struct{}{}
	return true
}

func (t *reservationTable) remove(h *heldCall) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, h)
}

// settleLost settles the calls whose Reservation the garbage collector has found unreachable, and
// returns their number. It is polled, since a cleanup would run outside a bubble of testing/synctest.
func (t *reservationTable) settleLost() int {
	t.mu.Lock()
	calls := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	calls = slices.DeleteFunc(calls, func(h *heldCall) bool {
		if h.owner.Value() != nil {
			return true
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.settled // since the list was made
	})
	settleAll(calls)
	return len(calls)
}

// close settles all calls, and refuses further ones.
func (t *reservationTable) close() {
	t.mu.Lock()
	t.closed = true
	calls := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	settleAll(calls)
	t.deciding.Wait()
}

func settleAll(calls []*heldCall) {
	var all sync.WaitGroup
	for _, h := range calls {
		all.Go(func() { _ = h.settle() }) // what the store has not got is kept, or reported
	}
	all.Wait()
}
