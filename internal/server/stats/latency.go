package stats

import (
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/resp"
)

// This file has LATENCY's subcommands. Their data is in the server's observe.LatencyMonitor and in every loop's record.

func (s *Registry) latencyEvents() (events []observe.LatencyEvent) {
	s.latency.use(func(m *observe.LatencyMonitor) { events = m.All() })
	return events
}

func (s *Registry) latencyEvent(name []byte) (event observe.LatencyEvent) {
	s.latency.use(func(m *observe.LatencyMonitor) { event = m.Event(string(name)) })
	return event
}

func latencyLatest(s *Registry, _ [][]byte, w *resp.Writer) {
	events := s.latencyEvents()
	w.Array(len(events))
	for _, e := range events {
		latest := e.Samples[len(e.Samples)-1]
		w.Array(4)
		w.BulkString(e.Name)
		w.Int(latest.UnixSeconds)
		w.Int(latest.Millis)
		w.Int(e.WorstMillis)
	}
}

func latencyHistory(s *Registry, args [][]byte, w *resp.Writer) {
	e := s.latencyEvent(args[2])
	w.Array(len(e.Samples))
	for _, sample := range e.Samples {
		w.Array(2)
		w.Int(sample.UnixSeconds)
		w.Int(sample.Millis)
	}
}

func latencyGraph(s *Registry, args [][]byte, w *resp.Writer) {
	e := s.latencyEvent(args[2])
	if len(e.Samples) == 0 {
		w.Error("ERR No samples available for event '" + e.Name + "'")
		return
	}
	w.Verbatim("txt", e.Graph(s.Clock.Now()/clock.NanosPerSecond))
}

// latencyReset answers LATENCY RESET [event...] with the number of events that it reset.
func latencyReset(s *Registry, args [][]byte, w *resp.Writer) {
	var names []string
	for _, name := range args[2:] {
		names = append(names, string(name))
	}
	if len(args) == 2 {
		for _, e := range s.latencyEvents() {
			names = append(names, e.Name)
		}
	}
	found := int64(0)
	s.latency.use(func(m *observe.LatencyMonitor) {
		for _, name := range names {
			if m.Reset(name) {
				found++
			}
		}
	})
	w.Int(found)
}

func latencyDoctor(s *Registry, _ [][]byte, w *resp.Writer) {
	var report string
	s.latency.use(func(m *observe.LatencyMonitor) { report = m.Report(s.Config().LatencyMonitorThresholdMillis) })
	w.Verbatim("txt", report)
}

// LatencyHistogram answers LATENCY HISTOGRAM [command...]: for each command, the number of calls, and how many of them took at
// most each of a series of microseconds. The name of a container stands for all its subcommands.
func (s *Registry) LatencyHistogram(args [][]byte, w *resp.Writer) {
	table := s.Commands
	wanted := command.All()
	if len(args) > 2 {
		wanted = nil
		for _, name := range args[2:] {
			if found := table.Named(name); found != nil {
				wanted = append(append(wanted, found), found.Subcommands...)
			}
		}
	}
	called := make(map[*command.Command]*observe.Histogram)
	for _, c := range wanted {
		if h := s.DurationsOf(c); h != nil {
			called[c] = h
		}
	}
	wanted = slices.DeleteFunc(slices.Clone(wanted), func(c *command.Command) bool { return called[c] == nil })
	w.Map(len(wanted))
	for _, c := range wanted {
		h := called[c]
		var steps []int64
		h.Cumulative(func(upToNanos int64, count uint64) { steps = append(steps, upToNanos/1000, int64(count)) })
		w.BulkString(c.FullName())
		w.Map(2)
		w.BulkString("calls")
		w.Int(int64(h.Total()))
		w.BulkString("histogram_usec")
		w.Map(len(steps) / 2)
		for _, n := range steps {
			w.Int(n)
		}
	}
}
