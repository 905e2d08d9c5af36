package limiter

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// A rule is the arithmetic of one stored key: a limit, a part of a split one, or the local share.
type rule struct {
	window   bool
	burst    int64 // tokens in a full bucket or window
	reserve  int64 // tokens of burst that this call must leave
	count    int64 // tokens per period; for a window, the same as burst
	periodMs int64
}

// storeRule returns the rule for one part of a limit, or for the whole. The bursts of the parts
// add up to Burst, and their rates to the limit's rate.
func (lim *Limit) storeRule(part int) rule {
	r := rule{
		window:   lim.Algorithm == Window,
		burst:    lim.Burst,
		count:    lim.Count,
		periodMs: lim.Period.Milliseconds(),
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

// maxDebit is the largest charge that a key can record. A larger one would be rejected, and so cost
// nothing.
func (r rule) maxDebit() int64 {
	if r.window {
		return r.periodMs * int64(time.Millisecond) / 2
	}
	return int64(float64(maxRefill.Milliseconds()) / float64(r.periodMs) * float64(r.count))
}

// inMilliseconds returns the arguments for CL.PTHROTTLE and its kin.
func (r rule) inMilliseconds() gcra.Limit {
	if r.window {
		return gcra.Limit{Window: true, Count: r.capacity(), Period: r.periodMs, Unit: gcra.Milliseconds}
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
