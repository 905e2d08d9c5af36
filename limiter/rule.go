package limiter

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/limitstate"
)

// A rule is the arithmetic of one stored key: a limit, a part of a split one, or the local share.
type rule struct {
	window   bool // any algorithm but GCRA
	kind     gcra.WindowKind
	calendar *gcra.Calendar
	burst    int64 // tokens in a full bucket or window
	reserve  int64 // tokens of burst that this call must leave
	count    int64 // tokens per period; for a window, the same as burst
	periodMs int64 // with a calendar, the least that a period lasts
}

var windowKinds = [Concurrency + 1]gcra.WindowKind{Window: gcra.Fixed, Sliding: gcra.Sliding, Log: gcra.Log}

// storeRule returns the rule for one part of a limit, or for the whole. The bursts of the parts
// add up to Burst, and their rates to the limit's rate.
func (lim *Limit) storeRule(part int) rule {
	r := rule{
		window:   lim.Algorithm != GCRA,
		kind:     windowKinds[lim.Algorithm],
		calendar: lim.calendar(),
		burst:    lim.Burst,
		count:    lim.Count,
		periodMs: lim.shortestPeriod().Milliseconds(),
	}
	if part != whole {
		parts := int64(lim.Split)
		r.burst = (lim.Burst + parts - 1 - int64(part)) / parts
		if r.window {
			r.count = r.burst
		} else {
			r.periodMs *= parts
		}
	}
	r.reserve = lim.reserveOf(r.burst)
	return r
}

// localRule returns the rule for a share of a limit. A call that the whole limit could allow fits
// the share too, so that an outage does not refuse expensive calls for good.
func (lim *Limit) localRule(share float64) rule {
	r := lim.storeRule(whole)
	if share == 1 {
		return r
	}
	fits := lim.Cost <= r.capacity()
	r.burst = max(1, int64(float64(r.burst)*share*(1+roundingError)))
	r.reserve = lim.reserveOf(r.burst)
	if fits {
		r.burst = max(r.burst, lim.Cost+r.reserve)
	}
	if r.window {
		r.count = r.burst
		return r
	}
	longest := float64(maxRefill.Milliseconds()) * float64(r.count) / float64(r.burst)
	stretched := min(float64(r.periodMs)/share, longest)
	r.periodMs = max(r.periodMs, int64(math.Ceil(stretched*(1-roundingError))))
	return r
}

// roundingError keeps products such as 100 × 0.07 from being rounded to the wrong whole number.
const roundingError = 1e-15

func (lim *Limit) reserveOf(burst int64) int64 {
	if lim.Headroom == 0 {
		return 0
	}
	return int64(math.Ceil(float64(burst) * lim.Headroom * (1 - roundingError)))
}

// capacity is the number of tokens that the call may use.
func (r rule) capacity() int64 { return r.burst - r.reserve }

// timeFor is the time in which a bucket gains so many tokens, or 0 for a window.
func (r rule) timeFor(tokens int64) time.Duration {
	if r.window {
		return 0
	}
	return time.Duration(float64(tokens) * float64(r.periodMs) * float64(time.Millisecond) / float64(r.count))
}

// uneven reports whether tokens come back at times that only the store knows, so that the wait for
// one number of them does not tell the wait for another.
func (r rule) uneven() bool { return r.kind != gcra.Fixed }

func (r rule) period() time.Duration { return time.Duration(r.periodMs) * time.Millisecond }

// span is about how long a token can count.
func (r rule) span() time.Duration {
	if r.window {
		return r.period()
	}
	return r.timeFor(r.burst)
}

// windowEndAt returns the end of the window that a charge at now goes to, both in Unix nanoseconds.
// A later refund would give back the tokens of other calls. In a log each charge has a window of
// its own, and a bucket's never ends.
func (r rule) windowEndAt(now int64) int64 {
	switch period := int64(r.period()); {
	case !r.window:
		return math.MaxInt64
	case r.calendar != nil:
		return r.calendar.End(now)
	case r.kind == gcra.Log:
		return now + period
	default:
		return now - now%period + period
	}
}

// maxDebit is the largest charge that a key can record. A larger one would be rejected, and so cost
// nothing.
func (r rule) maxDebit() int64 {
	switch {
	case r.kind == gcra.Log:
		return 2 * limitstate.MaxLogCount
	case r.kind == gcra.Sliding:
		return math.MaxInt64 / 2
	case r.window:
		return r.periodMs * int64(time.Millisecond) / 2
	}
	return int64(float64(maxRefill.Milliseconds()) / float64(r.periodMs) * float64(r.count))
}

// inMilliseconds returns the arguments for CL.PTHROTTLE and its kin.
func (r rule) inMilliseconds() gcra.Limit {
	if r.window {
		return gcra.Limit{
			Window: true, Kind: r.kind, Calendar: r.calendar,
			Count: r.capacity(), Period: r.periodMs, Unit: gcra.Milliseconds,
		}
	}
	return gcra.Limit{
		MaxBurst: r.capacity() - 1, Count: r.count, Period: r.periodMs, Unit: gcra.Milliseconds,
	}
}

// inSeconds returns the arguments for CL.THROTTLE and CL.MTHROTTLE. A rate whose period is not
// whole seconds is the same rate with a thousand times the count and the period.
func (r rule) inSeconds() gcra.Limit {
	limit := r.inMilliseconds()
	limit.Unit = gcra.Seconds
	if limit.Period%1000 == 0 {
		limit.Period /= 1000
	} else {
		limit.Count *= 1000
	}
	return limit
}
