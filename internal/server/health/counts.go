package health

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/problem"
)

// growthTime is how long a counter counts as growing, at least. It exceeds the second between the two
// readings of cellserver status, so the second reading has all that has happened since the first.
const growthTime = 1500 * time.Millisecond

// recentCounts are the samples of the last growthTime and one before them, oldest first.
type recentCounts []sampledCounts

type sampledCounts struct {
	problem.Counts
	at time.Duration
}

func (r *recentCounts) add(counts problem.Counts, now time.Duration) {
	*r = append(*r, sampledCounts{counts, now})
	for len(*r) > 1 && now-(*r)[1].at >= growthTime {
		*r = (*r)[1:]
	}
}

// before returns the latest sample that is at least growthTime old. A younger server has started from zero.
func (r recentCounts) before(now time.Duration) (counts problem.Counts) {
	for _, sample := range r {
		if now-sample.at >= growthTime {
			counts = sample.Counts
		}
	}
	return counts
}
