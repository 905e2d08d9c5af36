package limiter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// A group is the limits of a call that one command decides: all of them on a single server, and
// those of one slot in a cluster.
type group struct {
	slot  int
	size  int
	first int // index of its first limit
	unit  time.Duration
	call  *store.Call
}

var errNoLeases = fmt.Errorf("%w: it does not know CL.PTAKE, so Lease has no effect", ErrUnsupported)

// askStore sends the limits that no lease has decided to the store, and applies the failure mode
// of those that it does not answer. It reports whether ctx ended first.
//
// The groups go one after the other, and none after a refusal. So a caller whose own limit is spent
// never holds tokens of the limits that come after it.
func (r *request) askStore(ctx context.Context) (cancelled bool) {
	bySlot := len(r.items) > 1 && r.remote.client.Clustered()
	r.formGroups(bySlot)
	for g := 0; g < len(r.groups) && !r.refused(); g++ {
		if g > 0 {
			r.start = r.now() // each has the whole timeout
		}
		r.send(ctx, g)
		err := r.receive(ctx, g)
		if r.groups[g].unit == time.Millisecond && errors.Is(err, ErrUnsupported) {
			err = r.tryBasic(ctx, g, err)
		}
		switch {
		case err == nil:
		case err == ctx.Err():
			r.Err = err
			return true
		case !bySlot && store.Replied(err, "CROSSSLOT"): // a single server has become a cluster
			bySlot, g = true, -1
			r.formGroups(bySlot)
		default:
			if r.fail(g, err); !r.refused() {
				r.askLocal()
			}
		}
	}
	return false
}

func (r *request) formGroups(bySlot bool) {
	r.groups = r.groups[:0]
	for i := range r.items {
		it, inSlot := &r.items[i], 0
		if r.Limits[i].Source != SourceNone || r.Limits[i].Unlimited {
			continue
		}
		if bySlot {
			inSlot = slot.Of(it.key)
		}
		if it.group = slices.IndexFunc(r.groups, func(g group) bool { return g.slot == inSlot }); it.group < 0 {
			it.group = len(r.groups)
			r.groups = append(r.groups, group{slot: inSlot, first: i})
		}
		r.groups[it.group].size++
	}
}

// fitsBasic reports whether redis-cell can decide the call.
func (r *request) fitsBasic() bool { return len(r.items) == 1 && !r.items[0].rule.Window }

func (r *request) send(ctx context.Context, index int) {
	g := &r.groups[index]
	switch {
	case g.size > 1:
		g.call, g.unit = r.remote.command("CL.MTHROTTLE"), time.Second
	case r.remote.basic(r.start) && r.fitsBasic():
		g.call, g.unit = r.remote.command("CL.THROTTLE"), time.Second
		if r.Limits[0].Lease {
			r.Err = errNoLeases
		}
	default:
		g.call, g.unit = r.remote.command("CL.PTHROTTLE"), time.Millisecond
		g.call.Optional = r.fitsBasic()
	}
	inUnit := rule.InMilliseconds
	if g.unit == time.Second {
		inUnit = rule.InSeconds
	}
	for i := g.first; i < len(r.items); i++ {
		if it := &r.items[i]; it.group == index {
			g.call.Args = keyrule.AppendArguments(g.call.Args, it.key, inUnit(it.rule), r.Limits[i].Cost)
			sendOwedFirst(ctx, r, g.call, it.key)
		}
	}
	r.startCall(ctx, g.call)
}

// tryBasic asks again with CL.THROTTLE, if it can, after the store has not known CL.PTHROTTLE.
func (r *request) tryBasic(ctx context.Context, g int, unsupported error) error {
	if !r.fitsBasic() {
		r.log.rejected(r.now(), unsupported)
		return unsupported
	}
	r.remote.basicUntil.Store(int64(r.now() + basicInterval))
	r.send(ctx, g)
	return r.receive(ctx, g)
}

// receive waits for a group's reply and fills in the status of its limits.
func (r *request) receive(ctx context.Context, index int) error {
	g := &r.groups[index]
	defer func() { g.call.Release(); g.call = nil }()
	header := 0 // CL.MTHROTTLE begins with: refused, decisive limit, its wait in milliseconds
	if g.size > 1 {
		header = 3
	}
	integers, err := r.remote.wait(ctx, g.call, r.deadline(), header+g.size*replyIntegers)
	if err != nil {
		doubt := outbox.DoubtAbout(g.call, r.start)
		for i := range r.items {
			if r.items[i].group == index {
				r.Limits[i].account.RecordFailure(doubt)
			}
		}
		return err
	}
	refused, decisive := integers[0] != 0, 0
	if g.size > 1 {
		decisive = int(min(max(integers[1], 0), int64(g.size-1)))
	}
	for i, n := g.first, 0; n < g.size; i++ {
		if r.items[i].group != index {
			continue
		}
		answer := parseReply(integers[header+n*replyIntegers:], g.unit)
		s := &r.Limits[i]
		s.Source, s.Exceeded = SourceStore, answer.first != 0 || refused && n == decisive
		s.setRemaining(answer.remaining)
		s.ResetAfter = answer.resetAfter
		if !refused {
			s.account.Record(account.InStore, s.Cost, answer.period(r.items[i].rule, r.start))
		}
		if s.Exceeded {
			if n == decisive && g.size > 1 && integers[2] > 0 {
				answer.retryAfter = min(answer.retryAfter, time.Duration(integers[2])*time.Millisecond)
				answer.unit = time.Millisecond
			}
			s.RetryAfter = answer.retryAfter
			r.rememberRefusal(i, answer)
		}
		r.remember(r.items[i].wholeHash, &s.Limit, r.items[i].rule, answer, s.Cost, r.start)
		if n == decisive {
			r.consider(i)
		}
		n++
	}
	return nil
}

// fail applies the failure modes of a group's limits. askLocal decides on those with FailLocal.
func (r *request) fail(group int, err error) {
	if r.Err == nil || r.Err == errNoLeases {
		r.Err = err
	}
	for i := range r.items {
		if r.items[i].group != group {
			continue
		}
		switch s := &r.Limits[i]; r.failureMode(s, err) {
		case FailLocal:
			r.inLocal = append(r.inLocal, i)
		case FailOpen:
			s.Source = SourceFailOpen
			r.consider(i)
		case FailClosed:
			s.Source = SourceFailClosed
			r.consider(i)
		}
	}
}
