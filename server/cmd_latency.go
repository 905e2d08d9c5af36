package server

import (
	"slices"

	"github.com/cellserver/cellserver/command"
	"github.com/cellserver/cellserver/observe"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/clock"
)

// This file has LATENCY's subcommands. Their data is in the server's observe.LatencyMonitor and in every loop's record.

func (s *Server) latencyEvents() (events []observe.LatencyEvent) {
	s.latency.use(func(m *observe.LatencyMonitor) { events = m.All() })
	return events
}

func (s *Server) latencyEvent(name []byte) (event observe.LatencyEvent) {
	s.latency.use(func(m *observe.LatencyMonitor) { event = m.Event(string(name)) })
	return event
}

func latencyLatest(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	events := l.server.latencyEvents()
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

func latencyHistory(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	e := l.server.latencyEvent(args[2])
	w.Array(len(e.Samples))
	for _, s := range e.Samples {
		w.Array(2)
		w.Int(s.UnixSeconds)
		w.Int(s.Millis)
	}
}

func latencyGraph(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	e := l.server.latencyEvent(args[2])
	if len(e.Samples) == 0 {
		w.Error("ERR No samples available for event '" + e.Name + "'")
		return
	}
	w.Verbatim("txt", e.Graph(l.server.clock.Now()/clock.NanosPerSecond))
}

// latencyReset answers LATENCY RESET [event...] with the number of events that it reset.
func latencyReset(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	var names []string
	for _, name := range args[2:] {
		names = append(names, string(name))
	}
	if len(args) == 2 {
		for _, e := range l.server.latencyEvents() {
			names = append(names, e.Name)
		}
	}
	found := int64(0)
	l.server.latency.use(func(m *observe.LatencyMonitor) {
		for _, name := range names {
			if m.Reset(name) {
				found++
			}
		}
	})
	w.Int(found)
}

func latencyDoctor(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	var report string
	l.server.latency.use(func(m *observe.LatencyMonitor) { report = m.Report(l.server.config().LatencyMonitorThresholdMillis) })
	w.Verbatim("txt", report)
}

// latencyHistogram answers LATENCY HISTOGRAM [command...]: for each command, the number of calls, and how many of them took at
// most each of a series of microseconds. The name of a container stands for all its subcommands.
func latencyHistogram(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	table := l.server.commands.names
	wanted := command.All()
	if len(args) > 2 {
		wanted = nil
		for _, name := range args[2:] {
			if found := table.Named(name); found != nil {
				wanted = append(append(wanted, found), found.Subcommands...)
			}
		}
	}
	l.publishUpToHere()
	called := make(map[*command.Command]*observe.Histogram)
	for _, c := range wanted {
		if h := l.server.durationsOf(c); h != nil {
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
