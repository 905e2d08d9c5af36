package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testenv"
)

// longLived names the workload that the bars apply to.
const longLived = "long-lived"

var workloadNames = []string{longLived, "short-lived", "zipf", "hot", "mixed"}

// workloadNamed returns one of the workloads that -workloads selects from.
func workloadNamed(name string, keys int) (w loadgen.Workload, err error) {
	w = loadgen.Workload{Form: loadgen.Forms()[0], Keys: keys, Distribution: loadgen.Uniform}
	switch name {
	case longLived:
	case "short-lived":
		w.Form, err = loadgen.FormNamed(name)
	case "zipf", "hot":
		w.Distribution = loadgen.Distribution(name)
	case "mixed":
		w.Refused = 0.5
	default:
		err = fmt.Errorf("-workloads: %q is none of %s", name, strings.Join(workloadNames, ", "))
	}
	return w, err
}

// workload returns the calls for the server, in the form that it understands and answers.
func (s *server) workload() loadgen.Workload {
	w := s.work
	if s.script != "" {
		words := []string{"EVALSHA", s.scriptSHA, strconv.Itoa(max(1, s.scriptKeys)), w.Form.Words[1]}
		for i := 1; i < s.scriptKeys; i++ {
			words = append(words, fmt.Sprintf("ke%d:%s", i, loadgen.KeyNumber))
		}
		w.Form.Words = slices.Concat(words, w.Form.Words[2:])
		w.Keys = max(1, w.Keys/max(1, s.scriptKeys))
	}
	if s.constant {
		w.Form.Limit, w.Form.LongLived, w.Refused = 101, false, 0
	}
	return w
}

// A client makes calls by package loadgen, on a thread that is pinned to cores.
type client struct{ cores string }

// run runs calls on the client's thread.
func (c client) run(s *server, calls func() (loadgen.Result, error)) (r loadgen.Result, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err = pinThread(c.cores); err == nil {
			r, err = calls()
		}
	}()
	if <-done; err != nil {
		err = fmt.Errorf("%s: %w", s.name, err)
	}
	return r, err
}

func (s *server) newGenerator() error {
	access, port, err := s.access()
	if err != nil {
		return err
	}
	if s.calls, err = loadgen.New(testenv.Address(port), s.workload()); err != nil {
		return err
	}
	s.calls.Access = access
	return nil
}

// fill gives the server its generator, and makes one call on each key.
func (c client) fill(ctx context.Context, s *server) error {
	if err := s.newGenerator(); err != nil {
		return err
	}
	if _, err := c.run(s, func() (loadgen.Result, error) { return s.calls.Fill(ctx) }); err != nil {
		return err
	}
	return s.settle(ctx)
}

// measure puts the load on the server once and waits until all work caused by it is done.
func (c client) measure(ctx context.Context, s *server, l load, length time.Duration) (sample, error) {
	rewritesBefore, err := s.rewrites(ctx)
	if err != nil {
		return sample{}, err
	}
	var before cpuTimes
	var beforeErr error
	s.calls.Connected = func() { before, beforeErr = s.cpu() } // handshakes do not count
	defer func() { s.calls.Connected = nil }()
	r, err := c.run(s, func() (loadgen.Result, error) { return s.calls.Closed(ctx, l.clients, l.depth, length) })
	if err := errors.Join(err, beforeErr); err != nil {
		return sample{}, err
	}
	if err := s.settle(ctx); err != nil {
		return sample{}, err
	}
	after, err := s.cpu()
	if err != nil {
		return sample{}, err
	}
	spent, err := after.since(before)
	if err != nil {
		return sample{}, fmt.Errorf("%s: %w", s.name, err)
	}
	rewrites, err := s.rewrites(ctx)
	return sample{
		rewrites:            rewrites - rewritesBefore,
		requestsPerSecond:   r.Rate(),
		p50Micros:           micros(r.Latency(50)),
		p99Micros:           micros(r.Latency(99)),
		cpuMicrosPerRequest: micros(spent) / float64(r.Calls),
		coreBusy:            float64(spent) / float64(r.Elapsed),
	}, err
}
