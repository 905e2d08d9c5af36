package replay

import (
	"time"
)

// maxBars is how many steps a timeline has at most.
const maxBars = 300

// stepSeconds are the lengths of a step. Each divides the next, and the last covers all years of a log.
var stepSeconds = []int64{1, 5, 15, 60, 300, 900, 3600, 6 * 3600, 86400, 7 * 86400, 28 * 86400, 364 * 86400}

// A timeline counts calls in steps, which lengthen as it grows.
type timeline struct {
	level      int // an index in stepSeconds
	startNanos int64
	counts     []int64
}

func (t *timeline) stepNanos() int64 { return stepSeconds[t.level] * int64(time.Second) }

// add takes times that do not fall.
func (t *timeline) add(nanos, calls int64) {
	if t.counts == nil {
		t.startNanos = nanos - nanos%t.stepNanos()
	}
	for nanos-t.startNanos >= t.stepNanos()*int64(len(t.counts)) {
		if len(t.counts) < maxBars {
			t.counts = append(t.counts, 0)
		} else {
			*t = t.addedTo(timeline{level: t.level + 1})
		}
	}
	t.counts[(nanos-t.startNanos)/t.stepNanos()] += calls
}

// addedTo returns a timeline with steps at least as long, after adding these counts to it.
func (t *timeline) addedTo(other timeline) timeline {
	for i, calls := range t.counts {
		other.add(t.startNanos+int64(i)*t.stepNanos(), calls)
	}
	return other
}
