package limiter

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file keeps the charges that the store has not received, and sends them when it is back.

const (
	flushInterval = 250 * time.Millisecond
	flushBatch    = 256 // charges

	// keptChargeBytes is about what the backlog takes for a charge besides its key.
	keptChargeBytes = 256
)

var (
	errBacklogFull = errors.New("too many keys have charges that wait for the store")
	errWindowEnded = errors.New("its tokens had ceased to count before the store was back")
)

// A backlog has the sum of the unsent charges of each key and window.
type backlog struct {
	mu      sync.Mutex
	closed  bool
	bytes   int
	charges map[chargeID]*keptCharge
}

type chargeID struct {
	key    string
	policy string
	window int64 // the end of its period in Unix nanoseconds, or 0 for a bucket
}

func (id chargeID) bytes() int { return keptChargeBytes + len(id.key) + len(id.policy) }

type keptCharge struct {
	charge
	id    chargeID
	since time.Duration // of a bucket: from when its tokens drain
	until time.Duration // of a window: when its tokens stop counting
}

// drain takes off what a bucket would have gained since the charge.
func (k *keptCharge) drain(now time.Duration) {
	if k.rule.window {
		return
	}
	gained := float64(now-k.since) / float64(k.rule.period()) * float64(k.rule.count)
	tokens := int64(min(gained, math.Abs(float64(k.tokens))))
	if k.since += k.rule.timeFor(tokens); k.tokens < 0 {
		tokens = -tokens
	}
	if k.tokens -= tokens; k.tokens == 0 {
		k.since = now
	}
}

// keep adds a charge to the backlog.
func (l *Limiter) keep(c charge) {
	if c.kept != nil {
		l.add(c.kept)
		return
	}
	now := l.now()
	k := &keptCharge{charge: c, id: chargeID{key: c.key, policy: c.policy}, since: now, until: now + c.rule.period()}
	k.tokens = min(max(c.tokens, -c.maxTokens()), c.maxTokens())
	if c.rule.window {
		aligned := c.rule
		aligned.kind = gcra.Fixed
		if k.id.window = aligned.windowEndAt(l.unixNanos(now)); c.rule.kind == gcra.Fixed {
			k.until = time.Duration(k.id.window - l.unixNanos(0))
		}
	}
	if c.sendBy == 0 || now < c.sendBy {
		l.add(k)
	}
}

func (l *Limiter) add(k *keptCharge) {
	b, size := &l.backlog, k.id.bytes()
	var fault error
	b.mu.Lock()
	switch sum := b.charges[k.id]; {
	case b.closed:
		fault = ErrClosed
	case sum != nil:
		now, most := l.now(), k.maxTokens()
		sum.drain(now)
		k.drain(now)
		sum.tokens = min(max(sum.tokens+k.tokens, -most), most)
		sum.until, sum.sendBy = max(sum.until, k.until), max(sum.sendBy, k.sendBy)
	case b.bytes+size > l.config.backlogBytes():
		fault = errBacklogFull
	default:
		if b.charges == nil {
			b.charges = map[chargeID]*keptCharge{}
		}
		b.charges[k.id], b.bytes = k, b.bytes+size
	}
	b.mu.Unlock()
	if fault != nil {
		l.dropped(k.charge, fault)
	}
}

// take removes up to n charges, chosen at random.
func (b *backlog) take(n int) (taken []*keptCharge) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, k := range b.charges {
		if len(taken) == n {
			break
		}
		delete(b.charges, id)
		taken, b.bytes = append(taken, k), b.bytes-id.bytes()
	}
	if len(b.charges) == 0 {
		b.charges = nil // a map keeps its size
	}
	return taken
}

// forget removes the charges of keys that are reset.
func (b *backlog) forget(keys [][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id := range b.charges {
		if id.policy == "" && slices.ContainsFunc(keys, func(key []byte) bool { return string(key) == id.key }) {
			delete(b.charges, id)
			b.bytes -= id.bytes()
		}
	}
}

// flush sends the backlog, until it is empty or a batch of it gets nowhere.
func (l *Limiter) flush() {
	for more := true; more; {
		batch := l.backlog.take(flushBatch)
		var charges []charge
		for _, k := range batch {
			if c, ok := l.due(k); ok {
				charges = append(charges, c)
			}
		}
		more = len(charges) < len(batch)

		charges = l.reachable(charges)
		calls := make([]*store.Call, len(charges))
		for i, c := range charges {
			calls[i] = l.startCharge(c)
		}
		deadline := l.now() + l.longTimeout()
		for i, c := range charges {
			err := l.awaitCharge(c, calls[i], deadline, func(*store.Call, []int64) {})
			more = more || err == nil
		}
	}
}

// reachable returns the charges for whose key the store has just accepted a charge of 0, and keeps
// the others. A real charge must not try the store, since it cannot be repeated if it gets no reply.
func (l *Limiter) reachable(charges []charge) (ready []charge) {
	probes := make([]*store.Call, len(charges))
	for i, c := range charges {
		probes[i] = c.command(l.remote, 0)
		probes[i].Admission = store.UnlessSilent
		probes[i].Start()
	}
	deadline := l.now() + l.longTimeout()
	for i, c := range charges {
		if _, err := l.remote.waitForCharge(context.Background(), probes[i], deadline); err == nil {
			ready = append(ready, c)
		} else {
			l.keepUnlessRejected(c, err)
		}
		probes[i].Release()
	}
	return ready
}

// due returns what is left to send of a kept charge.
func (l *Limiter) due(k *keptCharge) (c charge, ok bool) {
	now, before := l.now(), k.charge
	k.drain(now)
	c, c.kept = k.charge, k
	if c.rule.window && (c.tokens > 0 || c.sendBy == 0) {
		c.sendBy = 0
		if c.rule.kind == gcra.Fixed {
			c.sendBy = k.until // in the next window, a charge would be as wrong as a refund
		}
	}
	ended := c.rule.window && (now >= k.until || c.sendBy != 0 && now+refundMargin >= c.sendBy)
	if before.tokens > 0 && (ended || c.tokens == 0) {
		l.dropped(before, errWindowEnded)
	}
	return c, !ended && c.tokens != 0
}

// closeBacklog sends what it can, and drops the rest.
func (l *Limiter) closeBacklog() {
	l.flush()
	l.backlog.mu.Lock()
	l.backlog.closed = true
	l.backlog.mu.Unlock()
	for _, k := range l.backlog.take(math.MaxInt) {
		l.dropped(k.charge, ErrClosed)
	}
}

// dropped reports a charge that the Limiter has given up.
func (l *Limiter) dropped(c charge, cause error) {
	if c.tokens == 0 {
		return
	}
	l.log.dropped(l.now(), c.name, c.tokens, cause)
	if o, ok := l.config.Observer.(ChargeObserver); ok {
		o.ObserveChargeDropped(c.name, c.tokens)
	}
}
