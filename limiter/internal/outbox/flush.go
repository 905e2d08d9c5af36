package outbox

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	// FlushInterval is how often the store is tried while something is kept.
	FlushInterval = 250 * time.Millisecond

	// FlushBatch is how many debts are tried at once.
	FlushBatch = 256

	// refusedBatch is how many refused debts a flush tries, to learn whether the store has room again.
	refusedBatch = 16
)

// A probe tries the store for a debt. The debt itself must not: without a reply, a charge is lost,
// and a settlement has only ResendTime left.
type probe struct {
	debt id
	call *store.Call
	err  error
}

// Flush sends what is kept, until nothing is left or a batch gets nowhere. Refused debts go last.
func (o *Outbox) Flush() {
	for size := refusedBatch; ; size = FlushBatch {
		for o.sendBatch(&o.waiting, FlushBatch) {
		}
		if !o.sendBatch(&o.refused, size) {
			break
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hasWaiting.Store(len(o.waiting.byKey) > 0)
}

// sendBatch tries so many debts, and reports whether any has left the queue.
func (o *Outbox) sendBatch(q *queue, size int) (progress bool) {
	ready, _ := o.answered(o.config.Lifetime, o.newProbes(q, size), o.now()+o.config.Timeout) // the others stay
	return o.await(q, o.send(q, ready))
}

// send starts the debts of these probes that are still in the queue, and returns what waits for their replies.
func (o *Outbox) send(q *queue, ready []probe) (replies []func(time.Duration) error) {
	for _, p := range ready {
		if d := o.take(q, p.debt); d != nil {
			keys := d.keys() // a debt that is kept again may change
			replies = append(replies, d.send(o, p.err))
			o.mu.Lock()
			q.unindex(d, keys)
			o.mu.Unlock()
		}
	}
	return replies
}

// await reports whether any of the debts has left the queue for good.
func (o *Outbox) await(q *queue, replies []func(time.Duration) error) (progress bool) {
	deadline := o.now() + o.config.Timeout
	for _, await := range replies {
		err := await(deadline)
		changedQueue := q == &o.waiting && store.NoRoom(err)
		progress = progress || err == nil || store.Permanent(err) || changedQueue
	}
	return progress
}

// newProbes chooses a batch at random. Its debts stay kept, where they can grow and Forget finds
// them. Settlements come first, since a kept refund may be for their tokens.
func (o *Outbox) newProbes(q *queue, size int) []probe {
	var first, last []probe
	var reports []func()
	o.mu.Lock()
	for id, d := range q.debts {
		if len(first)+len(last) == size {
			break
		}
		report, remains := q.prune(o, d)
		if report != nil {
			reports = append(reports, report)
		}
		if _, isSum := d.(*sum); remains && isSum {
			last = append(last, probe{debt: id, call: d.probe(o)})
		} else if remains {
			first = append(first, probe{debt: id, call: d.probe(o)})
		}
	}
	o.mu.Unlock()
	for _, report := range reports {
		report()
	}
	return append(first, last...)
}

// answered sends the probes, and returns those after which waiting longer would not help. err is
// the first error of the others.
func (o *Outbox) answered(ctx context.Context, probes []probe, deadline time.Duration) (ready []probe, err error) {
	for _, p := range probes {
		p.call.Start()
	}
	for _, p := range probes {
		_, p.err = o.wait(ctx, p.call, deadline)
		// Only the debt itself can tell whether it needs memory. An open ticket's settlement never does.
		if store.NoRoom(p.err) {
			p.err = nil
		}
		if p.err == nil || p.call.Written() && store.Permanent(p.err) {
			ready = append(ready, p)
		} else if err == nil {
			err = p.err
		}
		p.call.Release()
	}
	return ready, err
}

// take removes and returns what is left of a debt, or nil. It stays in byKey until it is on its way.
func (o *Outbox) take(q *queue, which id) (taken debt) {
	var report func()
	o.mu.Lock()
	if d := q.debts[which]; d != nil {
		var remains bool
		if report, remains = q.prune(o, d); remains {
			q.remove(d)
			q.index(d)
			taken = d
		}
	}
	o.mu.Unlock()
	if report != nil {
		report()
	}
	return taken
}

func (o *Outbox) wait(ctx context.Context, call *store.Call, deadline time.Duration) ([]int64, error) {
	integers := store.PolicyIntegers
	switch call.Args[0] {
	case "CL.PDEBIT":
		integers = 5
	case "CL.RELEASE":
		integers = 1
	}
	return o.config.Wait(ctx, call, deadline, integers)
}
