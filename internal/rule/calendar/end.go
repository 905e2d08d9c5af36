package calendar

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// An endCache remembers the end of a calendar's present period, which takes longer to work out than
// the rest of a decision. Many goroutines may use it at once.
type endCache struct {
	calendar gcra.Calendar // without a Cache
	last     atomic.Pointer[knownEnd]
}

// A knownEnd is the end of the period for the instants from one until before another. It never changes.
type knownEnd struct{ from, until, end int64 } // Unix ns

// End returns what the calendar's End does.
func (c *endCache) End(now int64) int64 {
	if k := c.last.Load(); k != nil && k.from <= now && now < k.until {
		return k.end
	}
	end := c.calendar.End(now)
	until := end
	if zone := c.calendar.Zone; zone != nil {
		// Clocks that are set back may return to the period before, so the end is certain only until
		// the offset changes. ZoneBounds can name a past change, as on the last day of a leap year.
		t := time.Unix(0, now).In(zone)
		if _, change := t.ZoneBounds(); !change.IsZero() {
			if second := max(change.Unix(), t.Unix()+1); second <= math.MaxInt64/int64(time.Second) {
				until = min(end, second*int64(time.Second))
			}
		}
	}
	c.last.Store(&knownEnd{now, until, end})
	return end
}
