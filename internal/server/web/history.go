package web

import (
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file keeps the recent past for the console's charts, so that they are full when the page
// opens. It reads what the loops publish for INFO, and neither wakes nor stops one.

const (
	historyStep = 2 * time.Second
	// historyPoints covers five minutes, from the first point to the last.
	historyPoints = int(5*time.Minute/historyStep) + 1
)

// durationSteps are the nanoseconds to which a percentile is rounded up: 250 ns to 1 s, in steps of
// a quarter.
var durationSteps = func() (steps []int64) {
	for nanos := 250.0; nanos < 1e9; nanos *= 1.25 {
		steps = append(steps, int64(nanos))
	}
	return append(steps, 1e9)
}()

// A reading has the server's figures at one time. Its counters run from the start, or from CONFIG
// RESETSTAT.
type reading struct {
	at               time.Time
	allowed, refused uint64
	calls            []uint64 // how many took at most each of durationSteps
	keys             int
	memoryBytes      int64

	allowedCalls, refusedCalls uint64
}

// A point describes the time between two readings. A nil figure is a gap in its chart.
type point struct {
	AtMillis    int64    `json:"at"`
	Allowed     *float64 `json:"allowed"` // per second
	Refused     *float64 `json:"refused"`
	CallSeconds *float64 `json:"call"` // the 99th percentile
	Keys        int      `json:"keys"`
	MemoryBytes int64    `json:"memory"`

	// Allowed and Refused count limits, and these count calls.
	AllowedCalls *float64 `json:"allowed_calls"`
	RefusedCalls *float64 `json:"refused_calls"`
}

// A history has the last historyPoints points, oldest first.
type history struct {
	mu     sync.Mutex
	last   *reading
	points []point
}

func (h *history) add(now *reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := point{AtMillis: now.at.UnixMilli(), Keys: now.keys, MemoryBytes: now.memoryBytes}
	if last := h.last; last != nil && now.at.After(last.at) {
		passed := now.at.Sub(last.at)
		p.Allowed, p.Refused = rate(last.allowed, now.allowed, passed), rate(last.refused, now.refused, passed)
		p.AllowedCalls, p.RefusedCalls = rate(last.allowedCalls, now.allowedCalls, passed), rate(last.refusedCalls, now.refusedCalls, passed)
		p.CallSeconds = percentile99(last.calls, now.calls)
	}
	if len(h.points) == historyPoints {
		h.points = slices.Delete(h.points, 0, 1)
	}
	h.last, h.points = now, append(h.points, p)
}

// rate returns nil if the counter was reset.
func rate(before, after uint64, passed time.Duration) *float64 {
	if after < before {
		return nil
	}
	return new(math.Round(100*float64(after-before)/passed.Seconds()) / 100)
}

// percentile99 returns the seconds within which 99 % of the durations between two readings lie, or
// nil if there were none or the counters were reset.
func percentile99(before, after []uint64) *float64 {
	last := len(after) - 1
	if after[last] <= before[last] {
		return nil
	}
	step, all := 0, after[last]-before[last]
	for after[step] < before[step] || 100*(after[step]-before[step]) < 99*all {
		step++
	}
	return new(time.Duration(durationSteps[step]).Seconds())
}

// ServeHTTP answers /history.
func (h *history) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	h.mu.Lock()
	points := append([]point{}, h.points...)
	h.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(points) // fails only if the browser has gone
}

// keepHistory adds a point at each step, until the port closes.
func (p *Port) keepHistory() {
	ticker := time.NewTicker(historyStep)
	defer ticker.Stop()
	sum := new(observe.Histogram) // reused, as it is large
	for {
		p.history.add(p.read(sum))
		select {
		case <-ticker.C:
		case <-p.closed:
			return
		}
	}
}

func (p *Port) read(sum *observe.Histogram) *reading {
	totals := p.Stats.Collect()
	p.databases.note(totals.Keys)
	now := &reading{at: time.Now(), allowed: totals.Engine.Allowed, refused: totals.Engine.Limited, memoryBytes: p.UsedMemory()}
	now.allowedCalls, now.refusedCalls = totals.Engine.AllowedCalls, totals.Engine.RefusedCalls
	for _, keys := range totals.Keys {
		now.keys += keys
	}
	*sum = observe.Histogram{}
	for _, loop := range p.Stats.Loops {
		loop.Use(func(r *observe.Record) {
			for _, cmd := range command.All() {
				if durations := r.Durations(cmd.Index); durations != nil {
					sum.Add(durations)
				}
			}
		})
	}
	now.calls = sum.UpTo(durationSteps)
	return now
}
