package clients_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

const (
	// callPause is shorter than a handover, so that most handovers meet a call of each caller.
	callPause = 2 * time.Millisecond
	// recoveredAfter is enough decisions in a row to have used each connection of a pool.
	recoveredAfter = 30
)

// A load keeps callers calling, each with a new key.
type load struct {
	tallies []*tally
	stop    func()
}

// A tally is what one caller has seen. Only streak may be read before the load has stopped.
type tally struct {
	*caller
	key                       string
	streak                    atomic.Int64 // decisions since the last error
	calls, tokens, failed     int64
	closedBefore, resetBefore int64
	failures                  map[string]int
	longestGap                time.Duration // between two decisions
}

// startLoad returns once the server decides the calls.
func startLoad(t *testing.T, callers []*caller) *load {
	l := beginLoad(t, callers)
	l.awaitDecisions(t)
	return l
}

// beginLoad is startLoad without the wait.
func beginLoad(t *testing.T, callers []*caller) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	l := &load{stop: func() { cancel(); calling.Wait() }}
	for _, c := range callers {
		each := &tally{
			caller: c, key: harness.NewIdentity(), failures: map[string]int{},
			closedBefore: c.via.closed.Load(), resetBefore: c.via.reset.Load(),
		}
		l.tallies = append(l.tallies, each)
		calling.Go(func() { each.run(ctx) })
	}
	t.Cleanup(func() {
		l.stop()
		for _, each := range l.tallies {
			t.Logf("%-17s %6d calls, %3d closed connections, %4d errors, at most %v without a decision",
				each.name, each.calls, each.closed(), each.failed, each.longestGap.Round(time.Millisecond))
			if t.Failed() && each.failed > 0 {
				t.Log(each.failures)
			}
		}
	})
	return l
}

func (y *tally) run(ctx context.Context) {
	for decided := time.Now(); ctx.Err() == nil; time.Sleep(max(callPause, y.pause)) {
		tokens, err := y.call(y.key)
		y.calls, y.tokens = y.calls+1, y.tokens+tokens
		if err != nil {
			y.failed++
			y.failures[err.Error()]++
			y.streak.Store(0)
		} else if tokens > 0 {
			y.longestGap, decided = max(y.longestGap, time.Since(decided)), time.Now()
			y.streak.Add(1)
		}
	}
}

func (y *tally) closed() int64 { return y.via.closed.Load() - y.closedBefore }

// awaitDecisions waits until the server has decided further calls of every caller.
func (l *load) awaitDecisions(t *testing.T) {
	t.Helper()
	for _, each := range l.tallies {
		each.streak.Store(0)
	}
	waiting := slices.Clone(l.tallies)
	defer func() { // only a failed wait leaves any
		for _, each := range waiting {
			t.Errorf("%s gets no decisions", each.name)
		}
	}()
	harness.WaitFor(t, "all callers get decisions", func() bool {
		waiting = slices.DeleteFunc(waiting, (*tally).hasRecovered)
		return len(waiting) == 0
	})
}

func (y *tally) hasRecovered() bool {
	if y.errors == unbounded {
		return y.streak.Load() >= 2 // the first may have been answered before
	}
	return y.streak.Load() >= recoveredAfter
}

// wantExact stops the load, and checks what planned changes guarantee.
func (l *load) wantExact(t *testing.T) {
	t.Helper()
	l.stop()
	deadline := time.Now().Add(harness.Patience)
	for _, each := range l.tallies {
		for each.used(t, each.key) != each.tokens && time.Now().Before(deadline) {
			time.Sleep(20 * time.Millisecond) // the libraries send some costs later
		}
		if used := each.used(t, each.key); used != each.tokens {
			t.Errorf("%s was allowed %d tokens, and has used %d", each.name, each.tokens, used)
		}
		if each.errors == noErrors && each.failed > 0 || each.errors == onePerClose && each.failed > each.closed() {
			t.Errorf("%s has seen %d errors for %d closed connections", each.name, each.failed, each.closed())
		}
		if resets := each.via.reset.Load() - each.resetBefore; resets > 0 {
			t.Errorf("%d connections of %s have ended with a reset", resets, each.name)
		}
	}
}
