package limiter

import (
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends the backlog when the store is back, and when the Limiter is closed.

const (
	flushInterval = 250 * time.Millisecond
	flushBatch    = 256 // charges
)

// flush sends what is kept. Settlements go first, since they may turn into charges.
func (r *charger) flush() {
	r.flushSettlements()
	r.flushCharges()
}

// flushCharges sends the backlog, until it is empty or a batch of it gets nowhere.
func (r *charger) flushCharges() {
	for more := true; more; {
		charges := r.takeReachable(r.backlog.Peek(flushBatch))
		calls := make([]*store.Call, len(charges))
		for i, c := range charges {
			calls[i] = r.start(c)
		}
		more = false
		deadline := r.now() + r.longTimeout
		for i, c := range charges {
			err := r.await(c, calls[i], deadline, ignoreReply)
			more = more || err == nil
		}
	}
}

// takeReachable takes those charges from the backlog for whose key the store has just accepted a
// charge of 0. A real charge must not try the store, since it cannot be repeated if it gets no reply.
func (r *charger) takeReachable(waiting []charge) (ready []charge) {
	probes := make([]*store.Call, len(waiting))
	for i, c := range waiting {
		probes[i] = r.chargeCommand(c, 0)
		probes[i].Admission = store.UnlessSilent
		probes[i].Start()
	}
	deadline := r.now() + r.longTimeout
	for i, c := range waiting {
		_, err := r.waitForCharge(r.lifetime, probes[i], deadline)
		probes[i].Release()
		if err != nil && !store.Permanent(err) {
			continue
		}
		for _, c := range r.backlog.Take(c) {
			if err == nil {
				ready = append(ready, c)
			} else {
				r.dropped(c, err)
			}
		}
	}
	return ready
}

// awaitLate runs work, which waits for a late reply and may then keep a charge. Once the Limiter is
// closing it runs at once, so that Close can report that charge.
func (r *charger) awaitLate(work func()) {
	r.mu.Lock()
	closing := r.closing
	if !closing {
		r.late.Go(work)
	}
	r.mu.Unlock()
	if closing {
		work()
	}
}

// stopAwaiting returns once no late reply is awaited in the background any more.
func (r *charger) stopAwaiting() {
	r.mu.Lock()
	r.closing = true
	r.mu.Unlock()
	r.late.Wait()
}
