package observe

import "time"

// Rates are the source of INFO's instantaneous_* fields: a loop's counters at several moments of the last seconds.
type Rates struct {
	samples [rateSamples]rateSample
	next    int
	taken   int
}

type rateSample struct {
	atNanos                 int64 // the store's clock
	commands, input, output uint64
}

const (
	// rateSamples and rateEvery are Redis's: a mean over the last second and a half.
	rateSamples = 16
	rateEvery   = 100 * time.Millisecond
)

// Sample notes the counters at a time in Unix nanoseconds, at most once per rateEvery; earlier calls do nothing. If a loop has
// taken no sample for longer, it was asleep and had nothing to count: the missed samples repeat the last one.
func (r *Rates) Sample(now int64, c *Counters) {
	if r.taken > 0 {
		last := *r.last()
		missed := (now - last.atNanos) / int64(rateEvery)
		if missed == 0 {
			return
		}
		for i := min(missed-1, rateSamples); i > 0; i-- {
			last.atNanos = now - i*int64(rateEvery)
			r.add(last)
		}
	}
	r.add(rateSample{now, c.Commands, c.InputBytes, c.OutputBytes})
}

func (r *Rates) add(s rateSample) {
	r.samples[r.next] = s
	r.next = (r.next + 1) % rateSamples
	r.taken = min(r.taken+1, rateSamples)
}

func (r *Rates) last() *rateSample { return &r.samples[(r.next+rateSamples-1)%rateSamples] }

// PerSecond returns the rates between the oldest and the newest sample.
func (r *Rates) PerSecond() (commands, inputBytes, outputBytes float64) {
	if r.taken < 2 {
		return 0, 0, 0
	}
	oldest, last := &r.samples[(r.next+rateSamples-r.taken)%rateSamples], r.last()
	seconds := (time.Duration(last.atNanos - oldest.atNanos)).Seconds()
	return float64(last.commands-oldest.commands) / seconds, float64(last.input-oldest.input) / seconds,
		float64(last.output-oldest.output) / seconds
}
