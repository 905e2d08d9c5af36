package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// onClientCores runs calls on a thread that is pinned to the clients' cores.
func (b *bench) onClientCores(calls func() error) error {
	done := make(chan error)
	go func() {
		err := pinThread(b.clientCores)
		if err == nil {
			err = calls()
		}
		done <- err
	}()
	return <-done
}

// startFilled starts a contender for calls of one of loadgen's forms, and makes one call on each key, so
// that its tables and its allocator have grown.
func (b *bench) startFilled(ctx context.Context, name string, c contender, form string) (*server, error) {
	fmt.Fprintf(b.progress, "starting and filling %s\n", name)
	if c.kind == redisIncrex {
		form = increx
	}
	f, err := loadgen.FormNamed(form)
	if err != nil {
		return nil, err
	}
	c.policies = f.Policy
	s, err := b.start(ctx, name, c)
	if err != nil {
		return nil, err
	}
	switch c.kind {
	case redisLua:
		sha, err := s.call(ctx, "SCRIPT", "LOAD", gcraScript)
		if err != nil {
			return nil, err
		}
		f.Words = slices.Concat([]string{"EVALSHA", sha, "1"}, f.Words[1:])
	case null:
		f.Limit, f.LongLived = 101, false // as its constant reply has it
	}
	return s, b.fill(ctx, s, cmp.Or(s.tlsPort, s.port), f)
}

// fill gives the server a generator that calls it at a port, and makes one call on each key.
func (b *bench) fill(ctx context.Context, s *server, port int, f loadgen.Form) error {
	calls, err := loadgen.New(testenv.Address(port), loadgen.Workload{Form: f, Keys: b.keys, Distribution: loadgen.Uniform})
	if err != nil {
		return err
	}
	s.calls = calls
	if s.user {
		calls.Access.User, calls.Access.Password = appUser, appPassword
	}
	if s.tls {
		calls.Access.TLS, err = clientTLS()
		if err != nil {
			return err
		}
	}
	err = b.onClientCores(func() error {
		_, err := calls.Fill(ctx)
		return err
	})
	if err != nil {
		return s.failed(err)
	}
	return s.settle(ctx)
}

// generate runs a loop of the server's generator, which calls connected after its handshakes.
func (b *bench) generate(s *server, connected func(), loop func() (loadgen.Result, error)) (r loadgen.Result, err error) {
	s.calls.Connected = connected
	err = b.onClientCores(func() (err error) {
		r, err = loop()
		return err
	})
	return r, err
}

// closedLoop returns the turn of a row whose clients each keep a pipeline of depth calls in flight.
func (b *bench) closedLoop(s *server, depth int) func(context.Context) (figures, error) {
	return b.costOfLoop(s, func(ctx context.Context) (loadgen.Result, error) {
		return s.calls.Closed(ctx, b.clients, depth, b.length)
	})
}

// costOfLoop returns the turn of a row that measures the CPU time of a loop of the server's generator.
func (b *bench) costOfLoop(s *server, loop func(context.Context) (loadgen.Result, error)) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		var r loadgen.Result
		cpu, err := s.cpuOf(ctx, func(begin func()) (err error) {
			r, err = b.generate(s, begin, func() (loadgen.Result, error) { return loop(ctx) })
			return err
		})
		return cpuFigures(r.Calls, cpu, r.Elapsed), err
	}
}

const (
	// anyKey stands for a key of 16 bytes in a step.
	anyKey = "key:" + loadgen.KeyNumber
	// stepDepth is the length of the pipelines in which steps are taken.
	stepDepth = 16
)

// step returns a call, in whose text KEY stands for the key. Its replies must begin as given.
func step(call, reply string) loadgen.Step {
	return loadgen.Step{Words: strings.Fields(strings.ReplaceAll(call, "KEY", anyKey)), Reply: reply}
}

// firstKeys returns the numbers of so many keys, in random order.
func firstKeys(count int) []uint32 {
	keys := make([]uint32, count)
	for i := range keys {
		keys[i] = uint32(i)
	}
	return shuffled(keys)
}

func shuffled(keys []uint32) []uint32 {
	keys = slices.Clone(keys)
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys
}

// onKeys returns the steps on those keys. Each step visits them in a new order, so that no server finds
// a key next to the previous one in its memory.
func onKeys(keys []uint32, steps ...loadgen.Step) (all []loadgen.Step) {
	for _, s := range steps {
		s.Keys = shuffled(keys)
		all = append(all, s)
	}
	return all
}

// take takes steps on a bare server. It calls connected, unless that is nil, before the first call.
func (b *bench) take(ctx context.Context, s *server, connected func(), steps []loadgen.Step) error {
	return b.onClientCores(func() error {
		return loadgen.Take(ctx, testenv.Address(s.port), b.clients, stepDepth, connected, steps...)
	})
}

// prepare takes steps that are not measured, and waits until the server is at rest.
func (b *bench) prepare(ctx context.Context, s *server, steps []loadgen.Step) error {
	if err := b.take(ctx, s, nil, steps); err != nil {
		return err
	}
	return s.settle(ctx)
}

// costOfSteps measures the CPU time of steps, which count as that many calls.
func (b *bench) costOfSteps(ctx context.Context, s *server, calls int, steps []loadgen.Step) (figures, error) {
	cpu, err := s.cpuOf(ctx, func(begin func()) error { return b.take(ctx, s, begin, steps) })
	return figures{cpuColumn: micros(cpu) / float64(calls)}, err
}

const bytesColumn = "bytes a key"

// growth returns the turn of a row that measures by how much a new server's resident memory grows for
// each key, by the measured steps. The preparing steps come before those, on the same keys.
func (b *bench) growth(c contender, count int, preparing, measured []loadgen.Step) func(context.Context) (figures, error) {
	return func(ctx context.Context) (figures, error) {
		s, err := b.start(ctx, c.kind, c)
		if err != nil {
			return nil, err
		}
		defer s.remove()
		keys := firstKeys(count)
		if err := b.prepare(ctx, s, onKeys(keys, preparing...)); err != nil {
			return nil, err
		}
		var before float64
		var beforeErr error
		if err := b.take(ctx, s, func() { before, beforeErr = s.resident() }, onKeys(keys, measured...)); err != nil {
			return nil, err
		}
		// A server that sweeps millions of keys is never quiet, and no other one is running.
		sleepErr := sleep(ctx, quietInterval)
		after, err := s.resident()
		return figures{bytesColumn: (after - before) / float64(count)}, errors.Join(beforeErr, sleepErr, err)
	}
}
