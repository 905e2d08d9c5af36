package store

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"
)

const (
	// A breaker opens after tripFailures in a row that span at least tripSpan. A count alone would
	// let one short pause, which times out all calls in flight, degrade the next quarter second. A master
	// that has been silent for tripSilence has not just paused, so its failures need no span.
	tripFailures = 3
	tripSpan     = 100 * time.Millisecond
	tripSilence  = 500 * time.Millisecond

	// probeInterval is how long an open breaker waits before it lets one call through. A real call
	// is the only valid probe: a server that is read-only still answers PING.
	probeInterval = 250 * time.Millisecond
)

// errNoVerdict is reported for a call that says nothing about the master, such as a cancelled one.
var errNoVerdict = errors.New("no verdict")

// A breaker keeps calls away from a master that only fails them.
type breaker struct {
	circuit *gobreaker.TwoStepCircuitBreaker[struct{}]
	open    atomic.Bool           // or half open
	failed  atomic.Bool           // set by every failure; a reader may clear it
	cause   atomic.Pointer[error] // the latest failure

	firstFailure time.Time // of the present run; guarded by the circuit's lock
}

// newBreaker returns a closed breaker. It calls changed with the cause when it opens, and with nil
// when it closes.
func newBreaker(changed func(cause error), silentFor func(time.Duration) bool) *breaker {
	b := &breaker{}
	b.circuit = gobreaker.NewTwoStepCircuitBreaker[struct{}](gobreaker.Settings{
		Timeout:    probeInterval,
		IsExcluded: func(err error) bool { return err == errNoVerdict },
		IsSuccessful: func(err error) bool {
			if err != nil {
				cause := err
				b.cause.Store(&cause)
				b.failed.Store(true)
			}
			return err == nil
		},
		ReadyToTrip: func(counts gobreaker.Counts) bool {
			if counts.ConsecutiveFailures == 1 {
				b.firstFailure = time.Now()
			}
			return counts.ConsecutiveFailures >= tripFailures && (time.Since(b.firstFailure) >= tripSpan || silentFor(tripSilence))
		},
		OnStateChange: func(_ string, from, to gobreaker.State) {
			b.open.Store(to != gobreaker.StateClosed)
			if from == gobreaker.StateClosed {
				changed(*b.cause.Load())
			} else if to == gobreaker.StateClosed {
				changed(nil)
			}
		},
	})
	return b
}

// admit returns the function to which the call's outcome must be reported, or the latest failure
// if the breaker is open.
func (b *breaker) admit() (report func(error), err error) {
	if report, err = b.circuit.Allow(); err != nil {
		return nil, *b.cause.Load()
	}
	return report, nil
}
