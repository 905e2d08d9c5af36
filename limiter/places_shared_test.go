package limiter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A placeScenario and a workload are in clients/testdata/places.json, which explains their fields.
type placeScenario struct {
	About  string
	Places int64
	Calls  []struct {
		sharedWait
		Key    string
		Plain  bool
		HoldMs int64 `json:"hold_ms"`
	}
}

type workload struct {
	About                      string
	Places, Processes, Workers int
	JobMs                      []int64 `json:"job_ms"`
	ForMs                      int64   `json:"for_ms"`
	ApartMs                    int64   `json:"apart_ms"`
	TimeoutMs                  int64   `json:"timeout_ms"`
	MaxWaitMs                  int64   `json:"max_wait_ms"`
	MinBusy                    float64 `json:"min_busy"`
	MaxCommands                float64 `json:"max_commands"`
}

// The Python and Node packages pass the same scenarios. Only Go has places in a Limit too.
func TestSharedPlaces(t *testing.T) {
	file := readShared[struct {
		Scenarios []placeScenario
		Workloads []workload
	}](t, "places.json")
	if len(file.Scenarios) == 0 || len(file.Workloads) == 0 {
		t.Fatal("no scenarios")
	}
	inBothForms := func(about string, places int64, run func(*testing.T, LimitOrPolicy)) {
		lim := Limit{Name: "jobs", Algorithm: Concurrency, Count: places}
		for _, jobs := range []LimitOrPolicy{lim, Policy{Name: "jobs", Fallback: []Limit{lim}}} {
			t.Run(fmt.Sprintf("%s, %T", about, jobs), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(t, jobs) }) })
		}
	}
	for _, s := range file.Scenarios {
		inBothForms(s.About, s.Places, s.run)
	}
	for _, w := range file.Workloads {
		inBothForms(w.About, int64(w.Places), w.run)
	}
}

func (s placeScenario) run(t *testing.T, jobs LimitOrPolicy) {
	observed := &recorder{}
	l, start := inProcess(t, Config{Observer: observed}), time.Now()
	var calls sync.WaitGroup
	for _, call := range s.Calls {
		time.Sleep(inMs(call.AtMs) - time.Since(start))
		calls.Go(func() {
			reserve, limits := l.ReserveWait, []LimitOrPolicy{jobs}
			for _, lim := range call.limits(t) {
				limits = append(limits, lim)
			}
			if call.Plain {
				reserve = l.Reserve
			}
			r := reserve(call.context(t), cmp.Or(call.Key, "alice"), limits...)
			defer r.Settle()
			if end := time.Since(start).Milliseconds(); r.Allowed == call.Refused || r.OverLimit() != call.Refused || end != call.EndsMs {
				t.Errorf("%+v ends after %d ms, %s", call, end, summary(r.Decision))
			}
			time.Sleep(inMs(call.HoldMs))
		})
		synctest.Wait()
	}
	if calls.Wait(); observed.decisions != len(s.Calls) || observed.permitsHeld.Load() != 0 {
		t.Errorf("%d decisions were observed, and %d places are held", observed.decisions, observed.permitsHeld.Load())
	}
}

// newPlaceStore returns a store whose policy jobs has so many places, and the tickets that hold them.
func newPlaceStore(places int) (*fakeStore, map[string]bool) {
	f, held := newFakeStore(), map[string]bool{}
	f.intercept = func(_ string, args []string) string {
		refused, wait := 0, -1
		switch {
		case args[0] == "CL.SETTLE":
			delete(held, args[1])
		case args[0] != "CL.RESERVE":
			return ""
		case held[args[1]] || len(held) < places:
			held[args[1]] = true
		default:
			refused, wait = 1, 60_000
		}
		limit := []any{"jobs", "open", fmt.Sprint(places, " concurrent"), "local", 0, refused, places, places - len(held), wait, 60_000, 0, 0, 0}
		return respOf(refused, 0, wait, []any{limit})
	}
	return f, held
}

func (w workload) run(t *testing.T, limit LimitOrPolicy) {
	f, _ := newPlaceStore(w.Places)
	end := time.Now().Add(inMs(w.ForMs))
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(time.Until(end), cancel)
	reserve := func(l *Limiter) *Reservation {
		waiting, stop := context.WithTimeout(ctx, cmp.Or(inMs(w.TimeoutMs), time.Hour))
		defer stop()
		start := time.Now()
		r := l.ReserveWait(waiting, "acme", limit)
		if waited := time.Since(start); !r.Allowed && ctx.Err() == nil || waited > cmp.Or(inMs(w.MaxWaitMs), time.Hour) {
			t.Errorf("after %v, a call is %s", waited, summary(r.Decision))
		}
		return r
	}
	jobs := make([]int, w.Processes*w.Workers)
	var busy, total atomic.Int64
	var workers sync.WaitGroup
	for p, l := range f.processes(t, w.Processes) {
		for i := p * w.Workers; i < (p+1)*w.Workers; i++ {
			workers.Go(func() {
				for r := reserve(l); r.Allowed; r = reserve(l) {
					took := min(inMs(w.JobMs[(jobs[i]+i)%len(w.JobMs)]), time.Until(end)+1)
					jobs[i]++
					total.Add(1)
					busy.Add(int64(took))
					time.Sleep(took)
					r.Settle()
				}
			})
		}
		time.Sleep(inMs(cmp.Or(w.ApartMs, 10)))
	}
	workers.Wait()
	used := float64(busy.Load()) / float64(inMs(w.ForMs)) / float64(w.Places)
	share, commands := float64(slices.Min(jobs)*len(jobs))/float64(total.Load()), float64(len(f.received()))/float64(total.Load())
	if t.Logf("busy %.3f, smallest share %.2f, %.1f commands a job", used, share, commands); used < w.MinBusy || used > 1 || share < 0.5 || commands > w.MaxCommands {
		t.Errorf("jobs by worker: %v", jobs)
	}
}

func TestReserveWaitHoldsNothingWhenItEndsEarly(t *testing.T) {
	for _, latency := range []time.Duration{20 * time.Millisecond, 3 * replyGrace} {
		synctest.Test(t, func(t *testing.T) {
			f, held := newPlaceStore(1)
			l, jobs := f.processes(t, 1)[0], Policy{Name: "jobs"}
			f.set(func() { f.latency = latency })
			if r := l.ReserveWait(sharedWait{CancelMs: 10}.context(t), "acme", jobs); r.Allowed || r.Err != context.Canceled {
				t.Errorf("cancelled during its command, the call is %s", summary(r.Decision))
			}
			time.Sleep(time.Second)
			f.set(func() {
				if len(held) != 0 {
					t.Error("the store still has its place")
				}
			})
			defer l.ReserveWait(t.Context(), "acme", jobs).Settle()
			time.AfterFunc(time.Second, func() { l.Close() })
			defer time.Sleep(time.Minute) // until Close has returned
			if r := l.ReserveWait(t.Context(), "acme", jobs); r.Allowed || r.Err != ErrClosed {
				t.Errorf("after Close, the call is %s, %v", summary(r.Decision), r.Err)
			}
		})
	}
}
