package observe

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The events that LATENCY reports, by Redis's names.
const (
	EventCommand       = "command"        // a command, or a batch with one, that is not flagged as fast
	EventFastCommand   = "fast-command"   // one that is flagged as fast, or a batch of them
	EventExpireCycle   = "expire-cycle"   // a sweep for dead keys
	EventEvictionCycle = "eviction-cycle" // an eviction of keys, to stay within maxmemory
)

// latencySamples is how many samples of an event are kept, with at most one per second, as in Redis.
const latencySamples = 160

// A LatencySample is the longest time that an event took within one second.
type LatencySample struct {
	UnixSeconds int64
	Millis      int64
}

// A LatencyEvent is the history of all events with one name.
type LatencyEvent struct {
	Name        string
	Samples     []LatencySample // oldest first; none if there was no such event
	WorstMillis int64           // since the last reset
}

// A LatencyMonitor keeps the events that took latency-monitor-threshold or longer. The caller selects them.
type LatencyMonitor struct{ events map[string]*LatencyEvent }

// Add records how long an event took, and when it happened.
func (m *LatencyMonitor) Add(event string, unixSeconds, millis int64) {
	if m.events == nil {
		m.events = make(map[string]*LatencyEvent)
	}
	e := m.events[event]
	if e == nil {
		e = &LatencyEvent{Name: event}
		m.events[event] = e
	}
	e.WorstMillis = max(e.WorstMillis, millis)
	if n := len(e.Samples); n > 0 && e.Samples[n-1].UnixSeconds == unixSeconds {
		e.Samples[n-1].Millis = max(e.Samples[n-1].Millis, millis)
		return
	}
	if len(e.Samples) == latencySamples {
		e.Samples = append(e.Samples[:0], e.Samples[1:]...)
	}
	e.Samples = append(e.Samples, LatencySample{unixSeconds, millis})
}

// All returns copies of all known events, in alphabetical order.
func (m *LatencyMonitor) All() []LatencyEvent {
	var events []LatencyEvent
	for _, e := range m.events {
		events = append(events, e.copy())
	}
	slices.SortFunc(events, func(a, b LatencyEvent) int { return strings.Compare(a.Name, b.Name) })
	return events
}

func (e *LatencyEvent) copy() LatencyEvent {
	return LatencyEvent{e.Name, slices.Clone(e.Samples), e.WorstMillis}
}

// Event returns a copy of what is known about an event, without samples if there was none.
func (m *LatencyMonitor) Event(name string) LatencyEvent {
	if e := m.events[name]; e != nil {
		return e.copy()
	}
	return LatencyEvent{Name: name}
}

// Reset forgets an event and reports whether there was one.
func (m *LatencyMonitor) Reset(name string) bool {
	_, found := m.events[name]
	delete(m.events, name)
	return found
}

// The dimensions of LATENCY GRAPH's picture.
const (
	graphColumns = 80
	graphRows    = 4
)

// Graph draws an event's samples as columns. A column's height is the sample's duration, scaled between the lowest and the
// highest, and its age is written below. There must be samples.
func (e *LatencyEvent) Graph(nowUnix int64) string {
	samples := e.Samples[max(0, len(e.Samples)-graphColumns):]
	low, high := samples[0].Millis, samples[0].Millis
	for _, s := range samples {
		low, high = min(low, s.Millis), max(high, s.Millis)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n", e.Name, high, low, e.WorstMillis)
	b.WriteString(strings.Repeat("-", graphColumns) + "\n")
	for row := graphRows; row > 0; row-- {
		for _, s := range samples {
			height := int64(1)
			if high > low {
				height += (s.Millis - low) * (graphRows - 1) / (high - low)
			}
			switch {
			case height > int64(row):
				b.WriteByte('|')
			case height == int64(row):
				b.WriteByte('#')
			default:
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	writeColumns(&b, samples, nowUnix)
	return b.String()
}

// writeColumns writes the samples' ages vertically, one character per row.
func writeColumns(b *strings.Builder, samples []LatencySample, nowUnix int64) {
	ages, longest := make([]string, len(samples)), 0
	for i, s := range samples {
		ages[i] = shortAge(nowUnix - s.UnixSeconds)
		longest = max(longest, len(ages[i]))
	}
	for row := range longest {
		for _, age := range ages {
			if row < len(age) {
				b.WriteByte(age[row])
			} else {
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
}

// shortAge writes seconds in the largest unit that fits: 59s, 2m, 3h, 4d.
func shortAge(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 24*3600:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/(24*3600))
}

// latencyAdvice is LATENCY DOCTOR's advice on each event.
var latencyAdvice = map[string]string{
	EventCommand: "Commands on very many keys (MGET and DEL, EXEC of many commands, scripts) stop their shards while they run: SLOWLOG GET names them.",
	EventFastCommand: "CL.THROTTLE and the other fast commands take well below a microsecond. If a batch of them takes milliseconds, the " +
		"process was not running: look for other programs on its cores, a CPU quota, swapping, or a stop of the virtual machine.",
	EventExpireCycle: "A sweep looks at a bounded number of keys. If it takes milliseconds, the process was not running: look for other " +
		"programs on its cores, a CPU quota, swapping, or a stop of the virtual machine.",
	EventEvictionCycle: "Keys are evicted a few at a time. If that takes milliseconds, the process was not running: see expire-cycle. If it " +
		"happens all the time, maxmemory is too small for the keys that are live.",
}

// Report returns LATENCY DOCTOR's answer.
func (m *LatencyMonitor) Report(thresholdMillis int64) string {
	if thresholdMillis == 0 {
		return "Latency is not monitored. CONFIG SET latency-monitor-threshold <milliseconds> turns monitoring on.\n"
	}
	events := m.All()
	if len(events) == 0 {
		return fmt.Sprintf("Nothing has taken %d ms or longer since monitoring began.\n", thresholdMillis)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Events that took %d ms or longer:\n\n", thresholdMillis)
	for i, e := range events {
		n := len(e.Samples)
		mean, deviation := e.spread()
		period := float64(e.Samples[n-1].UnixSeconds-e.Samples[0].UnixSeconds) / float64(n)
		fmt.Fprintf(&b, "%d. %s: %d latency spikes (average %.0fms, mean deviation %.0fms, period %.2f sec). Worst all time event %dms.\n",
			i+1, e.Name, n, mean, deviation, period, e.WorstMillis)
		if advice := latencyAdvice[e.Name]; advice != "" {
			fmt.Fprintf(&b, "   %s\n", advice)
		}
	}
	return b.String()
}

// spread returns the samples' mean and their mean deviation from it, in milliseconds.
func (e *LatencyEvent) spread() (mean, deviation float64) {
	for _, s := range e.Samples {
		mean += float64(s.Millis) / float64(len(e.Samples))
	}
	for _, s := range e.Samples {
		deviation += math.Abs(float64(s.Millis)-mean) / float64(len(e.Samples))
	}
	return mean, deviation
}
