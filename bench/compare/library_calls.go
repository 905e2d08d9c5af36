package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

const (
	// warmUpShare is the share of a measurement's length for which the same load runs beforehand,
	// so that connections are open and buffers have grown.
	warmUpShare = 0.2

	// yieldEvery is how many calls a caller makes before it lets the others run, as a request
	// handler would by waiting for its next request. Callers that never block would each hold the
	// core for 10 ms, and keep the library's own goroutines from it for over half a second.
	yieldEvery = 64
)

// A tally counts decisions.
type tally struct {
	Decisions, Allowed int64
	BySource           [limiter.SourceFailClosed + 1]int64
}

func (t *tally) count(allowed bool, source limiter.Source) {
	t.Decisions++
	t.BySource[source]++
	if allowed {
		t.Allowed++
	}
}

func sumOf(tallies []tally) (sum tally) {
	for _, t := range tallies {
		sum.Decisions += t.Decisions
		sum.Allowed += t.Allowed
		for source, n := range t.BySource {
			sum.BySource[source] += n
		}
	}
	return sum
}

// callsSample is what the client saw of one load.
type callsSample struct {
	tally
	Took, P50, P99 time.Duration
}

// keyList holds keys of equal length in one string, which the garbage collector need not scan.
type keyList struct {
	text  string
	count int
	width int
}

func newKeyList(count int) keyList {
	const width = 12
	var text strings.Builder
	text.Grow(count * width)
	key := []byte("k:0000000000")
	for range count {
		text.Write(key)
		// Counting in decimal is much faster than fmt, and every client builds the list anew.
		i := width - 1
		for ; key[i] == '9'; i-- {
			key[i] = '0'
		}
		key[i]++
	}
	return keyList{text.String(), count, width}
}

func (k keyList) at(i int) string { return k.text[i*k.width:][:k.width] }

func (k keyList) random() string {
	if k.count == 1 {
		return k.text
	}
	return k.at(rand.IntN(k.count))
}

// runCallers runs n callers and returns the first error. Like a request, each has a context of its
// own that can be cancelled; the first error cancels them all.
func runCallers(ctx context.Context, n int, caller func(ctx context.Context, i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() {
			own, cancel := context.WithCancel(ctx)
			defer cancel()
			if err := caller(own, i); err != nil {
				fail(err)
			}
		})
	}
	callers.Wait()
	return context.Cause(ctx)
}

// fill calls each key once.
func (j job) fill(ctx context.Context) (tally, error) {
	client, err := j.newClient(hourlyLimit)
	if err != nil {
		return tally{}, err
	}
	defer client.close()
	keys := newKeyList(j.Keys)
	tallies := make([]tally, manyCallers)
	err = runCallers(ctx, manyCallers, func(ctx context.Context, caller int) error {
		for i := caller; i < keys.count; i += manyCallers {
			allowed, source, err := client.allow(ctx, keys.at(i))
			if err != nil {
				return err
			}
			tallies[caller].count(allowed, source)
		}
		return nil
	})
	return sumOf(tallies), err
}

// calls warms up, and then runs the load between the events begin and end.
func (j job) calls(ctx context.Context, l libraryLoad) (callsSample, error) {
	client, err := j.newClient(l.limit)
	if err != nil {
		return callsSample{}, err
	}
	defer client.close()
	hot := fmt.Sprintf("hot:%08d", os.Getpid()) // new to the store, so that rounds start alike
	keys := keyList{hot, 1, len(hot)}
	if !l.hot {
		keys = newKeyList(j.Keys)
	}
	began := time.Now()
	warm, _, err := l.callFor(ctx, client, keys, time.Duration(warmUpShare*float64(j.Duration)))
	if err != nil {
		return callsSample{}, err
	}
	var sample callsSample
	var timed [][]time.Duration
	err = j.profiled(func() (err error) {
		if err := announce(eventBegin); err != nil {
			return err
		}
		from := time.Now()
		if sample.tally, timed, err = l.callFor(ctx, client, keys, j.Duration); err != nil {
			return err
		}
		sample.Took = time.Since(from)
		return announce(eventEnd)
	})
	if err != nil {
		return callsSample{}, err
	}
	sample.P50, sample.P99 = medianAndP99(slices.Concat(timed...))
	return sample, l.check(sumOf([]tally{warm, sample.tally}), time.Since(began))
}

// callFor has each caller call again and again for a time, until it has timed at least one call.
// It returns the times of each caller's timed calls.
func (l libraryLoad) callFor(ctx context.Context, client libraryClient, keys keyList, d time.Duration) (tally, [][]time.Duration, error) {
	var over atomic.Bool
	defer time.AfterFunc(d, func() { over.Store(true) }).Stop()
	tallies, timed := make([]tally, l.callers), make([][]time.Duration, l.callers)
	err := runCallers(ctx, l.callers, func(ctx context.Context, caller int) error {
		var own tally
		var took []time.Duration
		// The first call is not the timed one: it follows a pause, and all callers make it at once.
		untimed := l.timedEvery - 1
		for !over.Load() || len(took) == 0 {
			key := keys.random()
			var from time.Time
			if untimed == 0 {
				from = time.Now()
			}
			allowed, source, err := client.allow(ctx, key)
			if err != nil {
				return fmt.Errorf("a decision failed or was degraded: %w", err)
			}
			if untimed == 0 {
				took, untimed = append(took, time.Since(from)), l.timedEvery
			}
			untimed--
			own.count(allowed, source)
			if own.Decisions%yieldEvery == 0 && l.hot {
				runtime.Gosched()
			}
		}
		tallies[caller], timed[caller] = own, took
		return nil
	})
	return sumOf(tallies), timed, err
}

// check returns an error unless a client's decisions, all made within elapsed, are those that the
// load is meant to measure.
func (l libraryLoad) check(t tally, elapsed time.Duration) error {
	granted := l.limit.Burst + int64(elapsed.Seconds()/l.limit.Period.Seconds()*float64(l.limit.Count)) + 1
	switch stored := t.BySource[limiter.SourceStore]; {
	case !l.hot && stored != t.Decisions:
		return fmt.Errorf("the store made only %d of %d decisions", stored, t.Decisions)
	case !l.exceeds && t.Allowed != t.Decisions:
		return fmt.Errorf("only %d of %d calls were allowed", t.Allowed, t.Decisions)
	case l.hot && t.Allowed > granted:
		return fmt.Errorf("%d calls were allowed in %v, but the limit grants %d", t.Allowed, elapsed, granted)
	case t.Allowed == 0:
		return fmt.Errorf("none of %d calls was allowed", t.Decisions)
	}
	return nil
}

// medianAndP99 sorts the times, of which there must be at least one.
func medianAndP99(times []time.Duration) (p50, p99 time.Duration) {
	slices.Sort(times)
	return percentile(times, 0.5), percentile(times, 0.99)
}
