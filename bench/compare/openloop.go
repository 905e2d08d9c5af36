package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// latencies is how long calls took in one measurement.
type latencies struct {
	p50, p99, p999, max float64 // microseconds
	seconds             float64
}

var latencyMetrics = []func(latencies) float64{
	func(l latencies) float64 { return l.p50 },
	func(l latencies) float64 { return l.p99 },
	func(l latencies) float64 { return l.p999 },
	func(l latencies) float64 { return l.max },
}

func latenciesOf(r loadgen.Result) latencies {
	at := func(percentile float64) float64 { return micros(r.Latency(percentile)) }
	return latencies{at(50), at(99), at(99.9), at(100), r.Elapsed.Seconds()}
}

// callWhile runs an open loop on the server for as long as meanwhile takes.
func (b bench) callWhile(ctx context.Context, s *server, connections, rate int, meanwhile func() error) (latencies, error) {
	var stop atomic.Bool
	connected, ended := make(chan struct{}), make(chan struct{})
	s.calls.Connected = func() { close(connected) }
	defer func() { s.calls.Connected = nil }()
	var r loadgen.Result
	var err, callErr error
	go func() {
		defer close(ended)
		r, callErr = client{b.clientCores}.run(s, func() (loadgen.Result, error) {
			return s.calls.OpenUntil(ctx, connections, float64(rate), &stop)
		})
	}()
	select {
	case <-connected:
		err = meanwhile()
		stop.Store(true)
	case <-ended:
	}
	<-ended
	if err := errors.Join(err, callErr); err != nil {
		return latencies{}, err
	}
	return latenciesOf(r), nil
}

// callOnFill gives the server a generator for the keys of a fill. Its limit allows a million calls at
// once, so every call passes and changes its key. It sleeps, since these modes share its core.
func (s *server) callOnFill(keys int) error {
	l := limit{maxBurst: 1_000_000, count: 1, periodSeconds: 1, quantity: 1}
	words := slices.Concat([]string{"CL.THROTTLE", "key:" + loadgen.KeyNumber}, l.words())
	s.work = loadgen.Workload{Keys: keys, Distribution: loadgen.Uniform,
		Form: loadgen.Form{Words: words, Limit: int64(l.maxBurst + 1), Quantity: 1}}
	if err := s.newGenerator(); err != nil {
		return err
	}
	s.calls.Sleeps = true
	return nil
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// percentile returns the smallest of the sorted values that is not exceeded by the given share of them.
func percentile(sorted []time.Duration, share float64) time.Duration {
	return sorted[max(0, int(math.Ceil(share*float64(len(sorted))))-1)]
}
