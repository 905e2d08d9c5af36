package limiter

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends the backlog when the store is back, and when the Limiter is closed.

const (
	flushInterval = 250 * time.Millisecond
	flushBatch    = 256 // charges
)

// flush sends the backlog, until it is empty or a batch of it gets nowhere.
func (r *charger) flush() {
	for more := true; more; {
		charges := r.takeReachable(r.backlog.Peek(flushBatch))
		calls := make([]*store.Call, len(charges))
		for i, c := range charges {
			calls[i] = r.start(c)
		}
		more = false
		deadline := r.now() + r.longTimeout
		for i, c := range charges {
			err := r.await(c, calls[i], deadline, func(*store.Call, []int64) {})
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
		_, err := r.waitForCharge(context.Background(), probes[i], deadline)
		probes[i].Release()
		if err != nil && !store.Permanent(err) {
			continue
		}
		if c, ok := r.backlog.Take(c); ok && err == nil {
			ready = append(ready, c)
		} else if ok {
			r.dropped(c, err)
		}
	}
	return ready
}

// awaitLate runs work, which waits for a late reply and may then keep a charge.
func (r *charger) awaitLate(work func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closing {
		go work()
	} else {
		r.late.Go(work)
	}
}

// close sends what it can, and drops the rest. The channel is closed when no late reply is awaited
// any more, which the end of the connections brings about.
func (r *charger) close() <-chan struct{} {
	r.mu.Lock()
	r.closing = true
	r.mu.Unlock()
	answered := make(chan struct{})
	go func() {
		r.late.Wait()
		close(answered)
	}()
	select {
	case <-answered:
	case <-time.After(r.longTimeout):
	}
	r.flush()
	r.backlog.Close(ErrClosed)
	return answered
}
