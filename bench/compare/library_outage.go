package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

const (
	// defaultTimeout is the default of limiter.Config.Timeout, which the load leaves unset.
	defaultTimeout = 5 * time.Millisecond

	// outageKeys is so few that the local table has them all early in the stop. The heap has no
	// reason to grow after that.
	outageKeys = 256

	// changeLimit is how long the client waits for the Limiter to leave the store or return to it.
	changeLimit = 10 * time.Second
)

// outageSample is what the client saw of one stop of its store.
type outageSample struct {
	Opened             time.Duration // from SIGSTOP until the breaker opened
	WaitedP50          time.Duration // of the calls that failed over before that
	WaitedP99          time.Duration
	OpenP50, OpenP99   time.Duration // of the calls from then until SIGCONT
	Early, Late        footprint
	Back               time.Duration // from SIGCONT until a new call was decided by the store
	DegradedBeforeStop float64       // share of the calls while the store ran
}

// A footprint is what the client holds at some time.
type footprint struct {
	HeapBytes  int64 // live
	Goroutines int
}

func readFootprint() footprint {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return footprint{int64(stats.HeapAlloc), runtime.NumGoroutine()}
}

// breakerWatch is a limiter.Observer that knows since when the breaker has been open.
type breakerWatch struct {
	opened atomic.Pointer[time.Time] // nil while it is closed
}

func (*breakerWatch) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}

func (w *breakerWatch) ObserveHealth(_ string, err error) {
	if err == nil {
		w.opened.Store(nil)
		return
	}
	now := time.Now()
	w.opened.CompareAndSwap(nil, &now)
}

func (w *breakerWatch) isOpen() bool { return w.opened.Load() != nil }

// A pacedCall is one call of the load outage. Its times count from the beginning of the load.
type pacedCall struct {
	from, to time.Duration
	stored   bool // the store decided
}

// outageTimes are the turning points of the load, counted in the same way.
type outageTimes struct{ stopped, opened, continued time.Duration }

// An outageRun is the load outage under way.
type outageRun struct {
	job
	limiter    *limiter.Limiter
	breaker    breakerWatch
	began      time.Time
	lastStored atomic.Int64 // when the call began that the store decided last
	over       atomic.Bool
}

// stopLength is how long the store stays stopped after the breaker has opened.
func stopLength(measurement time.Duration) time.Duration { return 3 * measurement }

// outage calls at a steady rate, and meanwhile has the store stopped and continued.
func (j job) outage(ctx context.Context) (sample outageSample, err error) {
	o := &outageRun{job: j}
	if o.limiter, err = j.newLimiter(limiter.Config{Observer: &o.breaker}); err != nil {
		return sample, err
	}
	defer o.limiter.Close()

	// The records have their room from the start, so that they don't show as growth of the heap.
	longest := j.Duration + stopLength(j.Duration) + 2*changeLimit
	calls := make([][]pacedCall, manyCallers)
	for i := range calls {
		calls[i] = make([]pacedCall, 0, int(longest/o.interval())+1)
	}
	var times outageTimes
	err = j.profiled(func() error {
		o.began = time.Now()
		return runCallers(ctx, manyCallers+1, func(ctx context.Context, i int) (err error) {
			if i < manyCallers {
				calls[i], err = o.callPaced(ctx, i, calls[i])
				return err
			}
			defer o.over.Store(true)
			times, sample.Early, sample.Late, err = o.stopAndContinue(ctx)
			return err
		})
	})
	if err != nil {
		return sample, err
	}
	err = sample.summarize(calls, times)
	return sample, err
}

// interval is the time between the calls of one caller.
func (o *outageRun) interval() time.Duration {
	return max(1, time.Second*manyCallers/time.Duration(o.Rate))
}

// callPaced calls until the load is over, and appends its calls to calls. A call is timed from
// when it is made, since the target is about how long Allow blocks.
func (o *outageRun) callPaced(ctx context.Context, caller int, calls []pacedCall) ([]pacedCall, error) {
	keys, interval := newKeyList(outageKeys), o.interval()
	for due := interval * time.Duration(caller) / manyCallers; !o.over.Load(); due += interval {
		time.Sleep(due - time.Since(o.began))
		lim := forKey(hourlyLimit, keys.at((caller+len(calls)*manyCallers)%keys.count))
		from := time.Since(o.began)
		d := o.limiter.Allow(ctx, lim)
		call := pacedCall{from, time.Since(o.began), d.Source == limiter.SourceStore}
		if !d.Allowed || !call.stored && d.Source != limiter.SourceLocal {
			return nil, fmt.Errorf("unexpected decision: %+v", d)
		}
		if call.stored {
			o.lastStored.Store(int64(from))
		}
		calls = append(calls, call)
	}
	return calls, nil
}

// stopAndContinue leads the store through the outage, and returns when it decides again.
func (o *outageRun) stopAndContinue(ctx context.Context) (t outageTimes, early, late footprint, err error) {
	if err := sleep(ctx, o.Duration/2); err != nil {
		return t, early, late, err
	}
	if err := o.awaitStore(ctx, time.Since(o.began)); err != nil {
		return t, early, late, err
	}
	t.stopped = time.Since(o.began)
	if err := announce(eventStop); err != nil {
		return t, early, late, err
	}
	if err := await(ctx, "the breaker to open", o.breaker.isOpen); err != nil {
		return t, early, late, err
	}
	opened := o.breaker.opened.Load()
	length := stopLength(o.Duration)
	err = sleep(ctx, length/6)
	early = readFootprint()
	err = errors.Join(err, sleep(ctx, length-length/6))
	late = readFootprint()
	if err != nil {
		return t, early, late, err
	}
	if opened == nil || opened != o.breaker.opened.Load() {
		return t, early, late, errors.New("the breaker closed while the store was stopped")
	}
	t.opened, t.continued = opened.Sub(o.began), time.Since(o.began)
	if err := announce(eventContinue); err != nil {
		return t, early, late, err
	}
	return t, early, late, o.awaitStore(ctx, t.continued)
}

// awaitStore returns when the breaker is closed and the store has decided a call made after since.
func (o *outageRun) awaitStore(ctx context.Context, since time.Duration) error {
	return await(ctx, "the store to decide", func() bool {
		return !o.breaker.isOpen() && time.Duration(o.lastStored.Load()) > since
	})
}

// await polls until done reports true, for at most changeLimit.
func await(ctx context.Context, what string, done func() bool) error {
	for deadline := time.Now().Add(changeLimit); !done(); {
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v for %s", changeLimit, what)
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// summarize sets the figures that follow from each caller's calls.
func (s *outageSample) summarize(callers [][]pacedCall, t outageTimes) error {
	var waited, open []time.Duration
	var running, degraded int
	for _, calls := range callers {
		for _, c := range calls {
			switch {
			case c.to < t.stopped:
				running++
				if !c.stored {
					degraded++
				}
			case c.from < t.opened:
				if !c.stored {
					waited = append(waited, c.to-c.from)
				}
			case c.from < t.continued:
				open = append(open, c.to-c.from)
			case c.stored && (s.Back == 0 || c.to-t.continued < s.Back):
				s.Back = c.to - t.continued
			}
		}
	}
	if running == 0 || len(waited) == 0 || len(open) == 0 || s.Back == 0 {
		return errors.New("a phase of the outage had no calls: raise -rate or -seconds")
	}
	s.Opened = t.opened - t.stopped
	s.WaitedP50, s.WaitedP99 = medianAndP99(waited)
	s.OpenP50, s.OpenP99 = medianAndP99(open)
	s.DegradedBeforeStop = float64(degraded) / float64(running)
	return nil
}
