package limiter

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/lease"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// A request is the work on one call. Its slices are reused from call to call.
type request struct {
	*Limiter
	Decision
	start   time.Duration
	timeout time.Duration
	items   []item // one for each of Limits
	keys    []byte // holds the items' keys

	// In a request with policies, the Limits that the call itself has come first.
	rules   int    // their number
	members uint64 // of a step: a bit for the position of each of its limits and policies

	uncached  bool    // the deny cache is not asked
	acquiring bool    // the call may have Concurrency limits
	waits     bool    // the call is tried again after a refusal, which therefore must start no ban
	permit    *Permit // has the places taken of those

	groups    []group
	inLocal   []int // indexes of the limits that the local table decides
	locals    []engine.Request
	decisions []gcra.Decision
}

// An item is what a request knows about a limit besides its Status.
type item struct {
	wholeKey  []byte // in the local table, where limits are not split
	key       []byte // in the store
	hash      uint64 // of key
	wholeHash uint64
	rule      rule
	group     int // index in groups, or -1 if the store is not asked

	lease *lease.Lease
	spent lease.Answer
}

// newRequest returns a request for so many limits, which must be released.
func (l *Limiter) newRequest(start time.Duration, limits int) *request {
	r, ok := l.requests.Get().(*request)
	if !ok {
		r = &request{Limiter: l}
	}
	r.start, r.timeout = start, l.config.Timeout
	r.Decision = Decision{Limits: make([]Status, limits), Decisive: -1}
	return r
}

func (r *request) run(ctx context.Context, limits []Limit) {
	if r.Err = r.prepare(ctx, limits); r.Err == nil {
		r.ask(ctx)
		r.refundLate()
		r.oweUsage()
	}
}

// ask asks each source in turn, the cheapest first, and stops at the first that refuses. Places come
// before tokens, since a place can always be given back exactly.
func (r *request) ask(ctx context.Context) {
	if r.decideIfUnlisted() {
		return
	}
	for i := range r.Limits {
		r.refuseIfZero(i)
	}
	r.askDenyCache()
	cancelled := r.acquiring && !r.refused() && r.askPermits(ctx)
	if r.remote == nil {
		r.decideAllLocally()
	} else if !r.refused() && !cancelled {
		r.askLeases(ctx)
		cancelled = !r.refused() && r.askStore(ctx)
	}
	if !r.refused() && !cancelled {
		r.askLocal()
	}
	if r.refused() || cancelled {
		r.refund()
	}
	if cancelled && !r.refused() {
		r.Decisive = max(r.Decisive, 0)
		return
	}
	r.conclude()
	r.countUnlimited()
}

func (r *request) release() {
	clear(r.items)
	r.Decision, r.permit, r.rules = Decision{}, nil, 0
	r.acquiring, r.uncached, r.waits = false, false, false
	r.items, r.keys, r.inLocal = r.items[:0], r.keys[:0], r.inLocal[:0]
	r.requests.Put(r)
}

// prepare checks the call and works out its keys and rules. After an error, the decisive limit is
// the one at fault, or else the first.
func (r *request) prepare(ctx context.Context, limits []Limit) error {
	for i := range limits {
		r.Limits[i].Limit = limits[i]
		r.Limits[i].setDefaults()
		if limits[i].OnFailure == FailClosed && !limits[i].Unlimited {
			r.timeout = max(r.timeout, r.closedTimeout)
		}
	}
	for i := range r.Limits {
		s := &r.Limits[i]
		err := r.addItem(s)
		if err == nil && s.Algorithm == Concurrency && !r.acquiring {
			err = errNeedsAcquire(s.Name)
		}
		if err != nil {
			r.Decisive = i
			r.log.invalid(r.start, err)
			return err
		}
		isWindow := s.Algorithm != GCRA && s.Algorithm != Concurrency && !s.Unlimited && !s.isZero()
		if isWindow && r.recounts.isFirstRecount(r.hash(r.items[i].wholeKey), s.Count) {
			r.log.recounted(s.Name)
		}
	}
	err := ctx.Err()
	if r.closed.Load() {
		err = ErrClosed
	}
	if err != nil && len(limits) > 0 {
		r.Decisive = 0
	}
	return err
}

func (r *request) addItem(s *Status) error {
	if len(r.items) == engine.MaxLimits {
		return fmt.Errorf("%w %q: a call can have only %d limits", ErrInvalidLimit, s.Name, engine.MaxLimits)
	}
	if err := s.validate(); err != nil {
		return err
	}
	s.part = whole
	key := r.addKey(s)
	for i := range r.items {
		if bytes.Equal(r.items[i].wholeKey, key) {
			return fmt.Errorf("%w %q: the call has it twice for one key", ErrInvalidLimit, s.Name)
		}
	}
	r.items = append(r.items, item{wholeKey: key, key: key, group: -1})
	if r.remote == nil {
		return nil
	}
	it := &r.items[len(r.items)-1]
	it.hash = r.hash(key)
	it.wholeHash = it.hash
	if s.Split > 1 {
		// The hash differs between processes, so they do not all begin with the same part.
		turn := r.turns[it.hash%uint64(len(r.turns))].Add(1)
		s.part = int((uint64(turn) + it.hash>>32) % uint64(s.Split))
		it.key = r.addKey(s)
		it.hash = r.hash(it.key)
	}
	it.rule = s.storeRule(s.part)
	return nil
}

func (r *request) addKey(s *Status) []byte {
	from := len(r.keys)
	r.keys = appendKey(r.keys, r.prefixOf(s), &s.Limit, s.part)
	return r.keys[from:]
}

func (l *Limiter) hash(key []byte) uint64 { return maphash.Bytes(l.seed, key) }

// hashOfKey is the hash of a key that the request does not keep.
func (l *Limiter) hashOfKey(s *Status) uint64 {
	var key [256]byte
	return l.hash(appendKey(key[:0], l.prefixOf(s), &s.Limit, s.part))
}

func (r *request) decideAllLocally() {
	for i := range r.Limits {
		if s := &r.Limits[i]; s.Algorithm != Concurrency && !s.isZero() {
			r.inLocal = append(r.inLocal, i)
		}
	}
}

// askLocal decides on the limits of inLocal in process, all or nothing, and empties that list.
func (r *request) askLocal() {
	r.inLocal = slices.DeleteFunc(r.inLocal, func(i int) bool { return r.Limits[i].Unlimited })
	if len(r.inLocal) == 0 {
		return
	}
	defer func() { r.inLocal = r.inLocal[:0] }()
	r.locals = r.locals[:0]
	for _, i := range r.inLocal {
		s := &r.Limits[i]
		r.resume(r.items[i].wholeKey, &s.Limit)
		r.locals = append(r.locals, engine.Request{
			Key:      r.local.Key(r.items[i].wholeKey),
			Limit:    s.localRule(r.config.LocalShare).InMilliseconds(),
			Quantity: s.Cost,
		})
	}
	now := r.start
	if r.remote != nil {
		now = r.now()
	}
	var err error
	if len(r.policies) > 0 {
		rules, _ := slices.BinarySearch(r.inLocal, r.rules)
		r.decisions, err = r.local.Check(r.unixNanos(now), r.locals, rules, r.decisions[:0])
	} else {
		r.decisions, err = r.local.Throttle(r.unixNanos(now), r.locals, r.decisions[:0])
	}
	if err != nil {
		// Valid limits fail only if their state would reach past the year 2262, or if a Verbatim key
		// holds that of another algorithm.
		r.Err = fmt.Errorf("limiter: %w", err)
		r.Limits[r.inLocal[0]].Source = SourceFailClosed
		r.consider(r.inLocal[0])
		return
	}
	decisive, _ := gcra.Decisive(r.decisions)
	for j, i := range r.inLocal {
		s, g := &r.Limits[i], &r.decisions[j]
		s.setLocal(g)
		taken := s.Cost
		if r.decisions[decisive].Limited {
			taken = 0
		}
		s.account.Record(account.Local, taken, account.Period{At: now})
	}
	r.consider(r.inLocal[decisive])
}

func (s *Status) setLocal(g *gcra.Decision) {
	s.Source, s.Exceeded, s.Remaining = SourceLocal, g.Limited, g.Remaining
	s.RetryAfter = time.Duration(max(g.RetryAfter, 0)) * time.Millisecond
	s.ResetAfter = time.Duration(g.ResetAfter) * time.Millisecond
}

// setRemaining reports the tokens left in the part that was called as those of the whole limit.
func (s *Status) setRemaining(tokens int64) {
	if s.part != whole {
		tokens *= int64(s.Split)
	}
	s.Remaining = min(max(tokens, 0), s.Burst)
}

// refund gives back what a refused call has taken here and in the store. It waits for the
// store within the call's timeout, so that the caller's next call finds the tokens.
func (r *request) refund() {
	var refunds *sync.WaitGroup
	for i := range r.Limits {
		s, it := &r.Limits[i], &r.items[i]
		if s.account.Tokens() == 0 {
			continue
		}
		c := s.account.Cancel()
		s.Remaining = min(s.Remaining+s.Cost, s.Burst)
		if s.account.State() == account.Leased && it.lease.Undo(it.spent, s.Cost) {
			continue
		}
		if c.Send == 0 {
			_ = r.perform(c, rulePayee{l: r.Limiter, s: s}) // it has just taken them under this rule
			continue
		}
		if refunds == nil {
			refunds = new(sync.WaitGroup)
		}
		l, status := r.Limiter, *s                                                                // the refund may outlast the call
		refunds.Go(func() { _ = l.perform(c, rulePayee{l, &status, l.now() + l.longTimeout()}) }) // kept if it fails
	}
	if refunds == nil {
		return
	}
	done := make(chan struct{})
	go func(refunds *sync.WaitGroup) { refunds.Wait(); close(done) }(refunds)
	select {
	case <-done:
	case <-time.After(min(r.deadline()-r.now(), r.config.Timeout)):
	}
}

func (r *request) deadline() time.Duration { return r.start + r.timeout }

// startCall queues a call on which the decision depends.
func (r *request) startCall(ctx context.Context, call *store.Call) {
	if r.waits && len(r.policies) > 0 {
		call.Args = append(call.Args, "NOBAN")
	}
	r.fit(ctx, call)
	call.Start()
}

// fit shortens the request's timeout for ctx, and gives the call the admission that suits it.
func (r *request) fit(ctx context.Context, call *store.Call) {
	r.timeout = r.timeoutWithin(ctx, r.timeout)
	if r.timeout > r.config.Timeout {
		call.Admission = store.UnlessSilent
	}
}

// sendOwedFirst has the store get the queued usage of a key or caller before a call that is not started yet. If
// the store does not answer, the call fails without being sent.
func sendOwedFirst[K string | []byte](ctx context.Context, r *request, call *store.Call, key K) {
	if r.outbox.HasWaiting() {
		r.fit(ctx, call)
		call.Withhold(r.outbox.SendFirst(ctx, string(key), call.Admission, r.deadline()))
	}
}
