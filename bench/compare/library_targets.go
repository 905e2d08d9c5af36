package main

import "time"

// A relation is how a figure must compare to its bound.
type relation string

const (
	atMost  relation = "at most"
	atLeast relation = "at least"
	under   relation = "under"
)

// A target is a measured figure with its bound.
type target struct {
	load, figure string
	measured     spread
	relation     relation
	bound        float64
}

func (t target) met() bool {
	figure := t.measured.median
	switch t.relation {
	case atLeast:
		return figure >= t.bound
	case under:
		return figure < t.bound
	}
	return figure <= t.bound
}

// A heap and a number of goroutines count as flat up to this growth: a probe of the store may be
// under way at one reading and not at the other.
const (
	flatHeapKiB    = 256
	flatGoroutines = 4
)

// targets returns the targets of the loads that were measured.
func (r libraryResults) targets() (all []target) {
	add := func(load, figure string, measured spread, relation relation, bound float64) {
		all = append(all, target{load, figure, measured, relation, bound})
	}
	for _, l := range libraryLoads {
		ours, theirs := r.compared[libraryRow{l.name, ourLibrary}], r.compared[libraryRow{l.name, redisRate}]
		if len(ours) == 0 {
			continue
		}
		const cpuRatio = "CPU per decision, ratio to redis_rate"
		switch cpu := ratioOf(ours, theirs, librarySample.cpuMicros); {
		case l.hot:
			add(l.name, cpuRatio, cpu, under, 0.02)
		case l.callers == 1:
			add(l.name, "p50, ratio to redis_rate", ratioOf(ours, theirs, librarySample.p50Micros), atMost, 1)
		default:
			add(l.name, cpuRatio, cpu, atMost, 0.15)
		}
		if l.limit.Lease {
			add(l.name, "decisions per store call", spreadOver(ours, librarySample.perStoreCall), atLeast, 50)
		}
	}
	if len(r.outages) > 0 {
		outage := func(figure string, relation relation, bound float64, metric func(outageSample) float64) {
			add(outageLoad, figure, spreadOver(r.outages, metric), relation, bound)
		}
		outage("p99 until the breaker opens, ms", atMost, millis(defaultTimeout+2*time.Millisecond),
			func(s outageSample) float64 { return millis(s.WaitedP99) })
		outage("p99 while it is open, µs", under, 1000,
			func(s outageSample) float64 { return micros(s.OpenP99) })
		outage("growth of the heap, KiB", atMost, flatHeapKiB,
			func(s outageSample) float64 { return float64(s.Late.HeapBytes-s.Early.HeapBytes) / (1 << 10) })
		outage("growth of goroutines", atMost, flatGoroutines,
			func(s outageSample) float64 { return float64(s.Late.Goroutines - s.Early.Goroutines) })
		outage("back on the store after SIGCONT, s", atMost, 2,
			func(s outageSample) float64 { return s.Back.Seconds() })
	}
	if len(r.memory) > 0 {
		growth := spreadOver(r.memory, func(s memorySample) float64 { return mebibytes(s.Peak - s.Before) })
		add(memoryLoad, "growth of peak RSS, MiB", growth, atMost, mebibytes(defaultLocalBytes))
	}
	return all
}

func millis(d time.Duration) float64 { return micros(d) / 1000 }

func mebibytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }
