package limiter

import (
	"math"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

type rule = keyrule.Rule

var windowKinds = [Concurrency + 1]gcra.WindowKind{Window: gcra.Fixed, Sliding: gcra.Sliding, Log: gcra.Log}

// storeRule returns the rule for one part of a limit, or for the whole. The bursts of the parts
// add up to Burst, and their rates to the limit's rate.
func (lim *Limit) storeRule(part int) rule {
	r := rule{
		Window:   lim.Algorithm != GCRA,
		Kind:     windowKinds[lim.Algorithm],
		Calendar: lim.calendar(),
		Burst:    lim.Burst,
		Count:    lim.Count,
		PeriodMs: lim.shortestPeriod().Milliseconds(),
	}
	if part != whole {
		parts := int64(lim.Split)
		r.Burst = (lim.Burst + parts - 1 - int64(part)) / parts
		if r.Window {
			r.Count = r.Burst
		} else {
			r.PeriodMs *= parts
		}
	}
	r.Reserve = keyrule.Reserve(r.Burst, lim.Headroom)
	return r
}

// localRule returns the rule for a share of a limit. A call that the whole limit could allow fits
// the share too, so that an outage does not refuse expensive calls for good.
func (lim *Limit) localRule(share float64) rule {
	r := lim.storeRule(whole)
	if share == 1 {
		return r
	}
	fits := lim.Cost <= r.Capacity()
	r.Burst = max(1, int64(float64(r.Burst)*share*(1+keyrule.RoundingError)))
	r.Reserve = keyrule.Reserve(r.Burst, lim.Headroom)
	if fits {
		r.Burst = max(r.Burst, lim.Cost+r.Reserve)
	}
	if r.Window {
		r.Count = r.Burst
		return r
	}
	longest := float64(maxRefill.Milliseconds()) * float64(r.Count) / float64(r.Burst)
	stretched := min(float64(r.PeriodMs)/share, longest)
	r.PeriodMs = max(r.PeriodMs, int64(math.Ceil(stretched*(1-keyrule.RoundingError))))
	return r
}
