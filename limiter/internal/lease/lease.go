package lease

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// Term is how long tokens may be spent after they were asked for.
	Term = 100 * time.Millisecond

	// idleTime without calls sends the tokens back. It is also the pause after a failed Take.
	idleTime = Term / 4

	// minCalls in a Term make a key busy. With fewer, most leases would go back unused.
	minCalls = 8

	// shortPause is how long a bucket that ran short is left to refill before the next Take.
	shortPause = Term / 10

	// Never is the WindowEnd of a bucket.
	Never time.Duration = math.MaxInt64
)

// A Bucket is the limit in the store from which a Lease takes its tokens.
type Bucket struct {
	MaxTokens int64         // the most that may be held or asked for at a time
	Interval  time.Duration // in which it gains a token; 0 for a window
	Uneven    bool          // tokens come back neither at that interval nor all at once

	// Take and Return block until the store has answered or failed.
	Take   func(tokens int64) (Reply, error)
	Return func(tokens int64, windowEnd time.Duration)
}

// A Reply is the store's answer to Take.
type Reply struct {
	Taken, Remaining int64
	RetryAt          time.Duration // of the next token, if Taken is less than was asked for
	ResetAt          time.Duration
	WindowEnd        time.Duration // the window lasts at least until then
}

// An Answer is a Lease's decision on one call.
type Answer struct {
	Refused   bool
	Remaining int64 // here and, as last heard, in the store
	RetryAt   time.Duration
	ResetAt   time.Duration
	WindowEnd time.Duration

	grant *grant // the oldest that paid for the call
}

// A grant is the tokens of one Take.
type grant struct {
	tokens    int64
	expires   time.Duration
	windowEnd time.Duration
}

// A Lease holds the tokens for one key and rule. It is safe for concurrent use.
type Lease struct {
	table  *Table
	id     ID
	bucket Bucket

	mu       sync.Mutex
	grants   []*grant // oldest first
	demand   demand
	last     Reply
	lastCall time.Duration
	timer    *time.Timer
	ended    bool
	discard  bool // the tokens of an ended lease are not given back

	taking      chan struct{} // closed when the Take in flight has ended; nil if there is none
	askedAt     time.Duration // of the latest Take
	pausedUntil time.Duration // no Take before then
	short       bool          // the pause is for want of tokens, not for a failure
}

// demand counts calls and their tokens in the present and the previous Term.
type demand struct {
	since         time.Duration
	calls, tokens [2]int64
}

func (d *demand) add(cost, maxTokens int64, now time.Duration) {
	if age := now - d.since; age >= 2*Term {
		*d = demand{since: now}
	} else if age >= Term {
		*d = demand{since: now, calls: [2]int64{0, d.calls[0]}, tokens: [2]int64{0, d.tokens[0]}}
	}
	d.calls[0]++
	d.tokens[0] = min(d.tokens[0]+cost, maxTokens)
}

// size returns the tokens to hold, which is 0 unless the key is busy.
func (d *demand) size() int64 {
	if max(d.calls[0], d.calls[1]) < minCalls {
		return 0
	}
	return max(d.tokens[0], d.tokens[1])
}

// Spend decides on a call that began at start. It may wait for one Take. If it returns false, the
// lease cannot decide and the store must.
func (l *Lease) Spend(ctx context.Context, cost int64, start, now time.Duration) (Answer, bool) {
	l.mu.Lock()
	l.demand.add(cost, l.bucket.MaxTokens, now)
	l.lastCall = max(l.lastCall, now)
	answer, ok := l.spendLocked(cost, now)
	taking, wait := l.taking, min(l.askedAt, start)+l.table.maxWait-now
	l.mu.Unlock()
	if ok || taking == nil || wait <= 0 {
		return answer, ok
	}

	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-taking:
	case <-timer.C:
	case <-ctx.Done():
		return Answer{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.spendLocked(cost, l.table.now())
}

func (l *Lease) spendLocked(cost int64, now time.Duration) (answer Answer, ok bool) {
	if l.ended {
		return answer, false
	}
	var held int64
	for _, g := range l.grants {
		if now < g.expires {
			held += g.tokens
		}
	}
	if held >= cost {
		held -= cost
		answer.grant = l.payLocked(cost, now)
		answer.WindowEnd = answer.grant.windowEnd
	}
	answer.Remaining, answer.ResetAt = held+l.last.Remaining, l.last.ResetAt

	if now < l.pausedUntil {
		// Of an uneven bucket, only the store knows the wait for more than the next token.
		if answer.grant == nil && l.short && (!l.bucket.Uneven || cost-held == 1) {
			more := time.Duration(cost-held-1) * l.bucket.Interval
			answer.Refused, answer.RetryAt = true, max(l.pausedUntil, l.last.RetryAt+more)
		}
	} else if size := l.demand.size(); l.taking == nil && size-held >= cost && (held <= size/4 || answer.grant == nil) {
		l.taking, l.askedAt = make(chan struct{}), now
		l.table.running.Go(func() { l.take(size-held, now) })
	}
	return answer, answer.grant != nil || answer.Refused
}

// payLocked takes tokens from the oldest grants that are still good, and returns the first of them.
func (l *Lease) payLocked(cost int64, now time.Duration) (first *grant) {
	for _, g := range l.grants {
		if paid := min(cost, g.tokens); paid > 0 && now < g.expires {
			g.tokens, cost = g.tokens-paid, cost-paid
			first = cmp.Or(first, g)
		}
	}
	return first
}

// take asks the store for tokens. If the reply is lost, nothing is spent and nothing given back.
func (l *Lease) take(tokens int64, askedAt time.Duration) {
	reply, err := l.bucket.Take(tokens)
	now := l.table.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.taking)
	l.taking = nil
	if err != nil {
		l.pausedUntil, l.short = now+idleTime, false
		return
	}
	l.last = reply
	if l.short = reply.Taken < tokens; l.short {
		// The pause ends before the bucket can fill up, so it wastes no tokens.
		pause := min(shortPause, time.Duration(l.bucket.MaxTokens)*l.bucket.Interval)
		l.pausedUntil = min(max(reply.RetryAt, now+pause), now+Term)
	}
	if reply.Taken > 0 {
		expires := min(askedAt+Term, reply.WindowEnd)
		l.grants = append(l.grants, &grant{reply.Taken, expires, reply.WindowEnd})
	}
	l.giveBackLocked(func(g *grant) bool { return l.ended || g.tokens == 0 })
}

// Undo takes back the tokens of a call that another limit has refused. If it returns false, their
// grant has ended and the caller must refund them to the store.
func (l *Lease) Undo(answer Answer, cost int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.grants, answer.grant) {
		return l.discard
	}
	answer.grant.tokens += cost
	return true
}

// Refunded tells the lease that the store has tokens again.
func (l *Lease) Refunded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pausedUntil = 0
}

// expire gives back the tokens that are due, and ends a lease whose key is no longer called.
func (l *Lease) expire() {
	now := l.table.now()
	l.mu.Lock()
	if l.ended {
		l.mu.Unlock()
		return
	}
	idle := now - l.lastCall
	l.giveBackLocked(func(g *grant) bool { return now >= g.expires || idle >= idleTime })
	l.ended = idle >= Term && l.taking == nil
	ended := l.ended
	if !ended {
		next := idleTime - idle%idleTime
		for _, g := range l.grants {
			next = min(next, g.expires-now)
		}
		l.timer.Reset(next)
	}
	l.mu.Unlock()
	if ended {
		l.table.remove(l)
	}
}

func (l *Lease) end(giveBack bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended, l.discard = true, !giveBack
	l.timer.Stop()
	l.giveBackLocked(func(*grant) bool { return true })
}

func (l *Lease) giveBackLocked(due func(*grant) bool) {
	l.grants = slices.DeleteFunc(l.grants, func(g *grant) bool {
		if !due(g) {
			return false
		}
		if tokens := g.tokens; tokens > 0 && !l.discard {
			l.table.running.Go(func() { l.bucket.Return(tokens, g.windowEnd) })
		}
		return true
	})
}
