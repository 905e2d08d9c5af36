package main

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// defaultLocalBytes is the default of limiter.Config.MaxLocalBytes, which the load leaves unset.
const defaultLocalBytes = 64 << 20

// memorySample is what the client saw of the load memory.
type memorySample struct {
	Before int64 // resident bytes before the Limiter existed
	Peak   int64 // most resident bytes at any time
	Took   time.Duration
}

// memory has the store stopped, and calls each of many keys once. It keeps no list of them, so
// what grows is the Limiter, and the garbage that its calls and their keys leave.
func (j job) memory(ctx context.Context) (sample memorySample, err error) {
	const status = "/proc/self/status"
	if sample.Before, err = memoryField(status, "VmRSS"); err != nil {
		return sample, err
	}
	l, err := j.newLimiter(limiter.Config{})
	if err != nil {
		return sample, err
	}
	defer l.Close()
	if err := announce(eventStop); err != nil {
		return sample, err
	}
	// A signal takes effect a moment after it is sent.
	err = await(ctx, "the store to stop", func() bool {
		return l.Allow(ctx, forKey(hourlyLimit, "probe")).Source == limiter.SourceLocal
	})
	if err != nil {
		return sample, err
	}
	caller := func(ctx context.Context, first int) error {
		for i, made := first, 1; i < j.Distinct; i, made = i+manyCallers, made+1 {
			d := l.Allow(ctx, forKey(hourlyLimit, strconv.Itoa(i)))
			if !d.Allowed || d.Source != limiter.SourceLocal {
				return fmt.Errorf("unexpected decision: %+v", d)
			}
			if made%yieldEvery == 0 {
				runtime.Gosched()
			}
		}
		return nil
	}
	began := time.Now()
	if err := j.profiled(func() error { return runCallers(ctx, manyCallers, caller) }); err != nil {
		return sample, err
	}
	sample.Took = time.Since(began)
	sample.Peak, err = memoryField(status, "VmHWM")
	return sample, err
}
