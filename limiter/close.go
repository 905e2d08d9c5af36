package limiter

import (
	"math"
	"strings"
	"sync"
	"time"
)

// With logCloseTimeout, these stay below the 5 seconds that Close takes at most.
const (
	drainTime      = 1500 * time.Millisecond // for sending what the Limiter holds
	abortTime      = 500 * time.Millisecond  // for reporting what is still under way then
	disconnectTime = 1500 * time.Millisecond
)

// Close settles the open reservations at what has been reported for them, gives leased tokens and the
// places of permits back, sends what it has kept, and closes the connections. It returns within 5 seconds,
// whatever the timeouts, and reports what it could not send as dropped.
//
// Let the calls in flight end first if you can, since their places are lost and their further costs are
// dropped. Later calls are refused with ErrClosed. Close may be called more than once, and always returns
// nil.
func (l *Limiter) Close() error {
	l.closeOnce.Do(func() {
		l.closed.Store(true)
		close(l.stop)
		drained := inBackground(l.drain)
		endsWithin(drained, drainTime)
		if l.remote != nil {
			l.remote.abort()
			endsWithin(drained, abortTime)
			l.outbox.Close(ErrClosed)
			l.remote.sweepHealth(math.MaxInt64)
			endsWithin(inBackground(l.remote.client.Close), disconnectTime)
		}
		l.local.Clear()
		l.log.close()
	})
	return nil
}

// drain ends all that the Limiter holds. Its parts run at once, so that a master which is silent does not
// use up the time of the others.
func (l *Limiter) drain() {
	var parts sync.WaitGroup
	parts.Go(l.reservations.close)
	parts.Go(l.permits.close)
	parts.Go(l.background.Wait)
	if l.remote == nil {
		parts.Wait()
		return
	}
	parts.Go(l.leases.Close)
	ended := inBackground(func() {
		parts.Wait()
		l.outbox.Drain()
	})
	if !endsWithin(ended, drainTime/2) { // until then they may add to what is kept
		l.outbox.Flush()
		<-ended
	}
	l.outbox.Flush()
}

// inBackground returns a channel that is closed when work has returned.
func inBackground(work func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	return done
}

func endsWithin(done <-chan struct{}, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// dropAfterEnd reports tokens that come too late for the store. Without one, nothing outlasts the Limiter.
func (l *Limiter) dropAfterEnd(c charge, cause error) {
	if l.remote != nil {
		l.outbox.Drop(c, cause)
	}
}

// dropCorrection reports what Settle would have sent.
func (l *Limiter) dropCorrection(d Decision, name string, cost int64) {
	for i := 0; i < len(d.policies) && d.Allowed; i++ {
		if p := &d.policies[i]; strings.EqualFold(p.Name, name) && !p.exempt {
			l.dropAfterEnd(charge{Name: p.Name, Tokens: p.account.Unpaid(cost)}, ErrClosed)
		}
	}
	for i := 0; i < len(d.Limits) && d.Allowed; i++ {
		if s := &d.Limits[i]; s.Name == name && s.Policy == "" && s.takesTokens() {
			l.dropAfterEnd(charge{Name: s.Name, Tokens: s.account.Unpaid(cost)}, ErrClosed)
		}
	}
}
