package observe

import "math/bits"

// A Histogram counts durations in buckets whose width is at most 1/128 of their values. That is the resolution of Redis's
// histograms, two significant digits, so LATENCY HISTOGRAM and the percentiles of INFO have the same steps as in Redis.
//
// Below 256 ns each nanosecond has its own bucket; above that, each doubling has 128.
type Histogram struct {
	counts [histogramBuckets]uint64
	total  uint64
	nanos  int64 // the sum of all durations
}

const (
	// longestNanos is the longest duration that is distinguished from longer ones: one second, as in Redis.
	longestNanos = 1_000_000_000
	// subBuckets is the number of buckets in a doubling, and the reciprocal of the resolution.
	subBuckets = 128
	// histogramBuckets is enough for longestNanos: 22 doublings beyond 256 ns.
	histogramBuckets = (22 + 2) * subBuckets
)

// Record counts a duration the given number of times.
func (h *Histogram) Record(nanos int64, times uint64) {
	h.counts[bucketOf(min(max(nanos, 1), longestNanos))] += times
	h.total += times
	h.nanos += nanos * int64(times)
}

// Add adds the durations that another histogram has counted.
func (h *Histogram) Add(other *Histogram) {
	for i, n := range other.counts {
		h.counts[i] += n
	}
	h.total += other.total
	h.nanos += other.nanos
}

// Total returns how many durations were recorded.
func (h *Histogram) Total() uint64 { return h.total }

// Sum returns the sum of all recorded durations in nanoseconds.
func (h *Histogram) Sum() int64 { return h.nanos }

// UpTo returns, for each of some ascending durations in nanoseconds, how many recorded ones do not exceed it, as precisely as the
// buckets allow.
func (h *Histogram) UpTo(limits []int64) (counts []uint64) {
	seen, bucket := uint64(0), 0
	for _, limit := range limits {
		for last := bucketOf(min(limit, longestNanos)); bucket <= last; bucket++ {
			seen += h.counts[bucket]
		}
		counts = append(counts, seen)
	}
	return counts
}

func bucketOf(nanos int64) int {
	doublings := max(bits.Len64(uint64(nanos))-8, 0)
	return doublings*subBuckets + int(nanos>>doublings)
}

// longestIn returns the longest duration that a bucket counts, in nanoseconds.
func longestIn(bucket int) int64 {
	doublings := max(bucket/subBuckets-1, 0)
	return int64(bucket-doublings*subBuckets+1)<<doublings - 1
}

// Percentile returns the duration in nanoseconds that the given percentage of recorded durations does not exceed, as precisely
// as the buckets allow.
func (h *Histogram) Percentile(percent float64) (nanos int64) {
	wanted := max(uint64(percent/100*float64(h.total)+0.5), 1)
	seen := uint64(0)
	for bucket, n := range h.counts {
		if seen += n; seen >= wanted {
			return longestIn(bucket)
		}
	}
	return 0
}

// Cumulative calls visit with a series of durations in nanoseconds, each about twice the previous one, and the number of
// recorded durations that do not exceed it. It skips durations at which the number does not grow.
func (h *Histogram) Cumulative(visit func(upToNanos int64, count uint64)) {
	const first = 1024 // ns; Redis starts here, at about its clock's microsecond
	seen, told, bucket := uint64(0), uint64(0), 0
	for limit := int64(first); told < h.total; limit *= 2 {
		last := bucketOf(limit)
		for ; bucket <= min(last, histogramBuckets-1); bucket++ {
			seen += h.counts[bucket]
		}
		if seen > told {
			told = seen
			visit(longestIn(last), told)
		}
	}
}
