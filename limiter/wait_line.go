package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/waitline"
)

// This file has the calls of Wait that one booking cannot decide. clients/README.md has the
// algorithm, which the Python and Node packages share.

// linePause is the longest that a call holds up its line without asking the store. A reset or a
// refund can end a wait early.
const linePause = time.Second

// A waiting is one such call. Its limits are known by their index in the call.
type waiting struct {
	*Limiter
	began   time.Time
	limits  []Limit
	names   []string // of each limit's line, and then of the line for calls with all these limits
	costs   []int64  // for each of names
	place   *waitline.Waiter
	first   int           // the limit to ask first: a cluster asks no other after a refusal
	retryAt time.Duration // after its own last refusal
	elapsed time.Duration // in the last attempt
}

func (l *Limiter) waitInLine(ctx context.Context, limits []Limit) Decision {
	w := &waiting{Limiter: l, limits: limits, began: time.Now()}
	canPass := len(limits) > 0 && Validate(limits...) == nil
	for i := 0; i < len(limits) && canPass; i++ {
		lim := limits[i]
		lim.setDefaults()
		capacity := lim.storeRule(whole).Capacity() // so calls with Headroom do not hold up the others
		w.names = append(w.names, fmt.Sprintf("%q %d", appendKey(nil, l.config.Prefix, &lim, whole), capacity))
		w.costs = append(w.costs, lim.Cost)
		canPass = lim.Algorithm != Concurrency && !lim.isZero() && (lim.Unlimited || lim.Cost <= capacity)
	}
	if !canPass {
		return l.Allow(ctx, limits...)
	}
	w.names, w.costs = append(w.names, "all "+strings.Join(w.names, " ")), append(w.costs, 1)
	w.place = l.lines.Arrive(w.names, w.costs, l.now()+min(longestWait(ctx), 2*maxRefill))
	d := w.run(ctx)
	var left int64
	if i := w.lineIndex(); d.Allowed && i >= 0 && i < len(limits) {
		left = d.Limits[i].Remaining
	}
	w.place.Leave(left)
	l.observe(ctx, d, w.elapsed)
	return d
}

func (w *waiting) lineIndex() int { return slices.Index(w.names, w.place.Line()) }

func (w *waiting) run(ctx context.Context) (d Decision) {
	for {
		state, err := w.sleep(ctx)
		if err != nil {
			return w.interrupted(ctx, d, err)
		}
		d = w.ask(ctx, nil)
		line := d.Decisive
		if all := len(w.limits); w.wantsTurn(ctx, &d) {
			line = all
			if w.lines.Book(w.names[all], roomBesideDecisive(&d)) {
				d, err = w.takeTurns(ctx, d)
				w.lines.Unbook(w.names[all])
				if err == context.Canceled {
					w.lines.Release(w.names[all])
				}
				line = d.Decisive
			}
		}
		switch {
		case d.RetryAfter == 0 || err != nil:
			return d
		case d.RetryAfter > longestWait(ctx) || state == waitline.Late:
			d.Err = context.DeadlineExceeded
			return d
		}
		w.first, w.retryAt = d.Decisive, w.now()+d.RetryAfter
		w.place.Refused(w.names[line], w.costs[line], w.retryAt)
	}
}

// sleep returns when it is time to ask the store. A call that is late asks once, out of order.
func (w *waiting) sleep(ctx context.Context) (state waitline.State, err error) {
	for state, _ = w.place.State(); state == waitline.Queued; state, _ = w.place.State() {
		select {
		case <-w.place.Wake:
			w.retryAt = 0 // those ahead have asked since its own refusal
		case <-ctx.Done():
			return state, ctx.Err()
		case <-w.stop:
			return state, ErrClosed
		}
	}
	for state == waitline.Called && w.now() < w.retryAt {
		if err = w.sleepUntil(ctx, min(w.retryAt, w.now()+linePause)); err != nil || w.place.HoldsUpOthers() {
			break
		}
	}
	return state, err
}

// interrupted returns the refusal of a call whose sleep has ended early. last is zero if it never asked.
func (w *waiting) interrupted(ctx context.Context, last Decision, cause error) Decision {
	_, retryAt := w.place.State()
	wait := max(time.Millisecond, roundUp(max(retryAt, w.retryAt)-w.now()))
	if last.Limits == nil {
		last = w.ask(ctx, nil) // which sends nothing now
		last.Decisive = w.lineIndex() % len(w.limits)
		s := &last.Limits[last.Decisive]
		s.Source, s.Exceeded, s.RetryAfter, last.Source = SourceCache, true, wait, SourceCache
	}
	last.RetryAfter, last.Err = wait, cause
	return last
}

// ask decides on the limits in which the call has had no turn. The Decision has all limits.
func (w *waiting) ask(ctx context.Context, turns map[int]Status) Decision {
	var indexes []int
	for i := range w.limits {
		if _, had := turns[i]; !had && i == w.first {
			indexes = slices.Insert(indexes, 0, i)
		} else if !had {
			indexes = append(indexes, i)
		}
	}
	limits := make([]Limit, len(indexes))
	for n, i := range indexes {
		limits[n] = w.limits[i]
	}
	start := w.now()
	r := w.newRequest(start, len(limits))
	defer r.release()
	r.uncached = len(limits) > 1 // the deny cache would not tell how the other limits stand
	r.timeout = w.waitTimeout(ctx)
	asking, done := withGrace(ctx)
	defer done()
	if ctx.Err() != nil && len(turns) == 0 { // it has nothing to lose, and sends nothing
		asking = ctx
	}
	r.run(asking, limits)
	if r.Err == context.Canceled {
		r.Err = ctx.Err()
	}
	w.elapsed = w.since(start)

	d := Decision{Limits: make([]Status, len(w.limits)), Decisive: -1, Err: r.Err}
	for n, i := range indexes {
		d.Limits[i] = r.Limits[n]
		if n == r.Decisive {
			d.Decisive = i
		}
	}
	for i := range d.Limits {
		if s, had := turns[i]; had {
			d.Limits[i] = s
			d.consider(i)
		}
	}
	if r.Allowed || r.refused() {
		d.conclude()
	}
	return d
}

// wantsTurn reports whether a bucket has the longest wait of a refusal, and the call can wait so long.
func (w *waiting) wantsTurn(ctx context.Context, d *Decision) bool {
	return d.RetryAfter > 0 && d.RetryAfter <= longestWait(ctx) && w.canSchedule(w.limits[d.Decisive:d.Decisive+1])
}

// roomBesideDecisive returns for how many such calls the other limits have tokens.
func roomBesideDecisive(d *Decision) int64 {
	room := int64(math.MaxInt64)
	for i := range d.Limits {
		if s := &d.Limits[i]; i != d.Decisive && s.Source.Counted() && s.Cost > 0 {
			room = min(room, s.Remaining/s.Cost)
		}
	}
	return room
}

// takeTurns books a turn in each bucket that refuses the call, and asks the other limits at that turn.
// If one of those refuses, the turns are lost: using them later would break their buckets' pace. It
// returns an error if a sleep has ended early.
func (w *waiting) takeTurns(ctx context.Context, d Decision) (Decision, error) {
	turns := map[int]Status{}
	for w.wantsTurn(ctx, &d) {
		i := d.Decisive
		booking, _, err := w.takeTurn(ctx, w.limits[i], w.began, func(wait time.Duration) {
			// In the line of another limit it keeps its place for a moment, so that it finds those tokens.
			if line := w.lineIndex(); line == i || line == len(w.limits) || wait > linePause {
				w.place.Leave(0)
			}
		})
		if errors.Is(booking.Err, ErrUnsupported) {
			break
		}
		if !booking.Allowed {
			d.Limits[i], d.RetryAfter, d.Source, d.Err = booking.Limits[0], booking.RetryAfter, booking.Source, booking.Err
			return d, err
		}
		turns[i] = booking.Limits[0]
		d = w.ask(ctx, turns)
		d.Err = cmp.Or(d.Err, booking.Err)
	}
	return d, nil
}
