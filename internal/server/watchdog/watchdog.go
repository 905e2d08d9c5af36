package watchdog

import (
	"sync/atomic"
	"time"
)

// Interval is how often Check is to be called while any work is under way.
const Interval = 100 * time.Millisecond

// Work is something that must make progress once it has begun. Several goroutines may share one.
type Work struct {
	state atomic.Uint64 // steps times step, plus how many have begun and not ended
}

const step = 1 << 16

// Begin says that the work is under way.
func (w *Work) Begin() { w.state.Add(1) }

// Advance says that it has made progress.
func (w *Work) Advance() { w.state.Add(step) }

// End undoes Begin, and counts as progress.
func (w *Work) End() { w.state.Add(step - 1) }

// A Watchdog watches work. Only one goroutine may call Watch and Check, and any may call the rest.
type Watchdog struct {
	watched []watched
	excused atomic.Bool
	stall   atomic.Pointer[string]
	slow    atomic.Bool
}

type watched struct {
	*Work
	problem string
	last    uint64
	stuck   time.Duration
}

// Watch adds work, with the words that describe its stall. Of several stalls, the first is reported.
func (d *Watchdog) Watch(w *Work, problem string) {
	d.watched = append(d.watched, watched{Work: w, problem: problem})
}

// Excuse counts as progress of all work. It is for a long job that makes progress while all else waits.
func (d *Watchdog) Excuse() {
	if !d.excused.Load() {
		d.excused.Store(true)
	}
}

// Check updates Stall and IsSlow, and reports whether any work is under way.
func (d *Watchdog) Check(timeout time.Duration) (working bool) {
	var stall *string
	excused, slow := d.excused.Swap(false), false
	for i := range d.watched {
		w := &d.watched[i]
		state := w.state.Load()
		begun := state%step > 0
		w.stuck += Interval
		if !begun || state/step != w.last/step || w.last%step == 0 || excused {
			w.stuck = 0
		}
		w.last = state
		working, slow = working || begun, slow || w.stuck > 0
		if stall == nil && w.stuck > 0 && w.stuck >= timeout {
			stall = &w.problem
		}
	}
	d.stall.Store(stall)
	d.slow.Store(slow)
	return working
}

// Stall describes the work that has been stuck for the timeout. It returns "" if there is none.
func (d *Watchdog) Stall() string {
	if problem := d.stall.Load(); problem != nil {
		return *problem
	}
	return ""
}

// IsSlow reports whether any work was stuck between the last two checks.
func (d *Watchdog) IsSlow() bool { return d.slow.Load() }
