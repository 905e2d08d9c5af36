package gate

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/undo"
	"github.com/cellserver/cellserver/limiter"
)

// A batch is descriptors that are charged together. It fits them to what the Limiter takes: uses of one
// key become one limit, counts that are too large are scaled, and long lists go in several calls.
type batch struct {
	statuses []*Status
	refused  bool // a limit of 0 refuses it, so the store need not be asked for tokens

	ctx      *proxyContext
	undoable bool // a later call may refuse the request

	counters []counter
	taken    []takenCall
	err      error // the store's gravest failure
}

// A takenCall is a call of the Limiter that has passed.
type takenCall struct {
	counters []counter
	undo     *undo.Func // nil if nothing can refuse the request afterwards
}

func (b *batch) add(s *Status) {
	b.statuses = append(b.statuses, s)
	for i := range s.Uses {
		if u := &s.Uses[i]; u.Limit.Count == 0 && s.Charge != Credit {
			u.Source, u.Over, b.refused = limiter.SourceLocal, true, true
		}
	}
}

// merge makes the counters, in the order of the request.
func (b *batch) merge(withPolicies bool) {
	index := map[string]int{}
	b.counters = make([]counter, 0, len(b.statuses))
	for _, s := range b.statuses {
		if s.Call != nil && withPolicies {
			b.mergePolicy(s)
		}
		for i := range s.Uses {
			u := &s.Uses[i]
			if at, again := index[u.Key]; again && u.Limit.Count > 0 {
				b.counters[at].add(u)
			} else if u.Limit.Count > 0 {
				lim := u.Limit.Limit
				lim.Key, lim.Verbatim, lim.Cost = u.Key, true, u.Hits
				index[u.Key] = len(b.counters)
				b.counters = append(b.counters, counter{limit: lim, uses: []*Use{u}})
			}
		}
	}
}

// take charges all counters or none. If the request is refused already, it only reads the limits of rules.
func (b *batch) take(l *limiter.Limiter, refused bool) {
	if len(b.statuses) == 0 {
		return
	}
	refused = refused || b.refused
	b.merge(!refused)
	rest := b.counters
	for len(rest) > 0 && !refused {
		counters := rest[:oneCall(rest)]
		rest = rest[len(counters):]
		call := takenCall{counters: counters}
		if b.undoable || len(rest) > 0 {
			call.undo = new(undo.Func)
		}
		d := b.decide(l, counters, false, call.undo)
		if refused = !d.Allowed; !refused {
			b.taken = append(b.taken, call)
			continue
		}
		if b.giveBack(); d.Err == nil {
			b.read(l, counters)
		}
	}
	b.read(l, rest)
}

// read gets the figures of the rules that were not asked, because the request was refused before: by
// another step, the deny cache or a lease.
func (b *batch) read(l *limiter.Limiter, counters []counter) {
	var skipped []counter
	for _, c := range counters {
		if c.named == nil && c.uses[0].Source == limiter.SourceNone {
			skipped = append(skipped, c)
		}
	}
	for counters := range slices.Chunk(skipped, engine.MaxLimits) {
		b.decide(l, counters, true, nil)
	}
}

func (b *batch) decide(l *limiter.Limiter, counters []counter, onlyRead bool, undoFunc *undo.Func) (d limiter.Decision) {
	if undoFunc != nil || slices.ContainsFunc(counters, counter.isPolicy) {
		all := make([]limiter.LimitOrPolicy, len(counters))
		for i := range counters {
			if c := &counters[i]; c.isPolicy() {
				all[i] = c.named.policy
			} else {
				all[i] = c.scaled(false)
			}
		}
		d = l.Decide(undo.With(b.ctx, undoFunc), "", all...)
	} else {
		var buffer [4]limiter.Limit
		d = l.Allow(b.ctx, appendLimits(buffer[:0], counters, onlyRead)...)
	}
	b.err = graver(b.err, d.Err)
	statuses := d.Limits
	for i := range counters {
		if c := &counters[i]; c.isPolicy() {
			c.named.record(&d)
		} else {
			at := slices.IndexFunc(statuses, func(s limiter.Status) bool { return s.Policy == "" })
			c.record(&statuses[at], d.Allowed && !statuses[at].Free)
			statuses = statuses[at+1:]
		}
	}
	return d
}

// A proxyContext tells the Limiter when the proxy stops waiting, which shortens its default timeout.
// It never ends: the proxy then lets the request pass, which must count.
type proxyContext struct {
	context.Context
	deadline time.Time
}

func (c *proxyContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

// giveBack undoes take.
func (b *batch) giveBack() {
	for _, call := range b.taken {
		if call.undo == nil {
			continue
		}
		b.err = graver(b.err, (*call.undo)())
		for _, c := range call.counters {
			uses := c.uses
			if c.isPolicy() {
				uses = c.named.uses()
			}
			for _, u := range uses {
				u.Remaining = u.Room
			}
		}
	}
	b.taken = nil
}

// transfer debits or credits all counters. The policies are charged at the same time, so that they
// share a timeout.
func (b *batch) transfer(l *limiter.Limiter, charge Charge) {
	if len(b.statuses) == 0 {
		return
	}
	b.merge(true)
	var policies sync.WaitGroup
	for _, c := range b.counters {
		if c.isPolicy() {
			policies.Go(func() { c.named.transfer(b.ctx, l, charge) })
		}
	}
	send := l.Debit
	if charge == Credit {
		send = l.Credit
	}
	for counters := range slices.Chunk(slices.DeleteFunc(slices.Clone(b.counters), counter.isPolicy), engine.MaxLimits) {
		d := send(b.ctx, appendLimits(nil, counters, false)...)
		b.err = graver(b.err, d.Err)
		for i := range counters {
			if s := &d.Limits[i]; charge == Credit {
				counters[i].recordAfterCredit(s)
			} else {
				counters[i].record(s, !s.Exceeded) // an overdraft hides how much room there was
			}
		}
	}
	policies.Wait()
	for _, c := range b.counters {
		if c.isPolicy() {
			b.err = graver(b.err, c.named.err)
		}
	}
}
