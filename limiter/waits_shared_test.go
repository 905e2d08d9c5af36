package limiter

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A sharedWait is a call in clients/testdata/waits.json, which explains its fields.
type sharedWait struct {
	AtMs          int64 `json:"at_ms"`
	TimeoutMs     int64 `json:"timeout_ms"`
	CancelMs      int64 `json:"cancel_ms"`
	EndsMs        int64 `json:"ends_ms"`
	Refused       bool
	Limits        []string
	Cost          int64
	Process       int
	Reset, Charge bool
}

type waitScenario struct {
	About string
	Calls []sharedWait
}

type waitFile struct {
	Scenarios, Turns []waitScenario
	Overloads        []overload
}

func readShared[File any](t *testing.T, name string) (file File) {
	data, err := os.ReadFile("../clients/testdata/" + name)
	if err = cmp.Or(err, json.Unmarshal(data, &file)); err != nil {
		t.Fatal(err)
	}
	return file
}

// The Python and Node packages pass the same scenarios.
func TestSharedWaits(t *testing.T) {
	file := readShared[waitFile](t, "waits.json")
	if len(file.Scenarios) == 0 || len(file.Turns) == 0 || len(file.Overloads) == 0 {
		t.Fatal("no scenarios")
	}
	for _, scenario := range file.Scenarios {
		t.Run(scenario.About, func(t *testing.T) {
			inEachMode(t, func(t *testing.T, l *Limiter, _ string) { scenario.run(t, l) })
		})
	}
	for _, scenario := range file.Turns {
		t.Run(scenario.About, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { scenario.run(t, newFakeStore().processes(t, 2)...) })
		})
	}
	for _, scenario := range file.Overloads {
		t.Run(scenario.About, func(t *testing.T) {
			testenv.SkipUnlessAll(t)
			synctest.Test(t, scenario.run)
		})
	}
}

func (f *fakeStore) processes(t *testing.T, n int) []*Limiter {
	all := make([]*Limiter, n)
	for i := range all {
		all[i], _ = f.limiter(t, Config{MaxLocalBytes: minLocalBytes})
	}
	return all
}

func (s waitScenario) run(t *testing.T, processes ...*Limiter) {
	start := time.Now()
	var calls sync.WaitGroup
	for _, call := range s.Calls {
		time.Sleep(time.Duration(call.AtMs)*time.Millisecond - time.Since(start))
		switch l := processes[call.Process]; {
		case call.Reset:
			if err := l.Reset(t.Context(), call.limits(t)...); err != nil {
				t.Fatal(err)
			}
		case call.Charge:
			l.Debit(t.Context(), call.limits(t)...)
		default:
			calls.Go(func() {
				d := call.run(t, l)
				if end := time.Since(start).Milliseconds(); d.Allowed == call.Refused || d.OverLimit() != call.Refused || end != call.EndsMs {
					t.Errorf("%+v ends after %d ms, %s", call, end, summary(d))
				}
			})
		}
		synctest.Wait()
	}
	calls.Wait()
}

func (w sharedWait) run(t *testing.T, l *Limiter) Decision {
	return l.Wait(w.context(t), w.limits(t)...)
}

func (w sharedWait) context(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(time.Duration(w.TimeoutMs)*time.Millisecond, time.Hour))
	t.Cleanup(cancel)
	if w.CancelMs > 0 {
		time.AfterFunc(time.Duration(w.CancelMs-w.AtMs)*time.Millisecond, cancel)
	}
	return ctx
}

func (w sharedWait) limits(t *testing.T) (limits []Limit) {
	for _, text := range w.Limits {
		lim := mustParse(t, text)
		lim.Name, lim.Cost = text, w.Cost
		limits = append(limits, lim)
	}
	return limits
}

type overload struct {
	About       string
	Limits      []string
	ForMs       int64 `json:"for_ms"`
	RoundTripMs int64 `json:"round_trip_ms"`
	MinTokens   int64 `json:"min_tokens"`
	Loads       []struct {
		Processes, Burst int
		Costs            []int64
		EveryMs          int64 `json:"every_ms"`
		TimeoutMs        int64 `json:"timeout_ms"`
		CancelAfterMs    int64 `json:"cancel_after_ms"`
		MinTokens        int64 `json:"min_tokens"`
	}
}

func inMs(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func (o overload) run(t *testing.T) {
	f, start, lim := newFakeStore(), time.Now(), mustParse(t, o.Limits[0])
	lim.setDefaults()
	processes := make([][]*Limiter, len(o.Loads))
	for i, load := range o.Loads {
		processes[i] = f.processes(t, load.Processes)
	}
	f.set(func() { f.latency = inMs(o.RoundTripMs) })
	var mu sync.Mutex
	var total int64
	var fullAt time.Duration // of a bucket that the calls take from when they pass
	tokens := map[*Limiter]int64{}
	wait := func(l *Limiter, call sharedWait) {
		d := call.run(t, l)
		mu.Lock()
		defer mu.Unlock()
		if now, interval := time.Since(start), lim.Period/time.Duration(lim.Count); d.Allowed && now <= inMs(o.ForMs) {
			total, tokens[l] = total+call.Cost, tokens[l]+call.Cost
			fullAt = max(fullAt, now) + time.Duration(call.Cost)*interval
			if early := fullAt - now - time.Duration(lim.Burst)*interval; d.Source != SourceStore || early > inMs(2*o.RoundTripMs+2) {
				t.Errorf("after %v, a call is %s, and %v early", now, summary(d), early)
			}
		}
	}
	var calls sync.WaitGroup
	for n, load := range o.Loads {
		if load.Costs == nil {
			load.Costs = []int64{1}
		}
		for i, l := range processes[n] {
			calls.Go(func() {
				time.Sleep(inMs(load.EveryMs * int64(i) / int64(load.Processes)))
				for made := 0; time.Since(start) < inMs(o.ForMs); time.Sleep(inMs(load.EveryMs)) {
					for range max(load.Burst, 1) {
						call := sharedWait{Limits: o.Limits, Cost: load.Costs[made%len(load.Costs)], TimeoutMs: load.TimeoutMs, CancelMs: load.CancelAfterMs}
						calls.Go(func() { wait(l, call) })
						made++
					}
				}
			})
		}
	}
	calls.Wait()
	if t.Log(total, "tokens have passed"); total < o.MinTokens {
		t.Errorf("want at least %d", o.MinTokens)
	}
	for n, load := range o.Loads {
		for _, l := range processes[n] {
			if tokens[l] < load.MinTokens {
				t.Errorf("a process has got %d tokens, want at least %d", tokens[l], load.MinTokens)
			}
		}
	}
}
