package server

import (
	"runtime/debug"
	"strconv"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/resp"
)

// timeOfStore answers TIME in seconds and microseconds, by the clock that decides on limits.
func timeOfStore(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	now := l.server.timeOfLimits()
	w.Array(2)
	var digits [20]byte
	w.Bulk(strconv.AppendInt(digits[:0], now/clock.NanosPerSecond, 10))
	w.Bulk(strconv.AppendInt(digits[:0], now%clock.NanosPerSecond/1000, 10))
}

func configResetStat(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	l.resetStatistics()
	w.OK()
}

func latencyHistogram(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	l.publishUpToHere()
	l.server.stats.LatencyHistogram(args, w)
}

func infoAll(l *loop, s *session, args [][]byte, w *resp.Writer) {
	report := l.report()
	if s.standalone {
		shown := l.server.shownConfig(s)
		report.Config, report.NodeList = func() *Config { return shown }, nil
	}
	report.Health = func() info.Health {
		h := l.server.reportHealth()
		if !l.maySeeOthers(l.client) {
			h.Report = h.Report.Summarized()
		}
		return h
	}
	report.Info(args, w)
}

// maySeeOthers reports whether a client may learn of other clients, users and callers. That takes the
// right to CL.TOP, which an operator has and an application does not.
func (l *loop) maySeeOthers(c *conn) bool {
	id, _ := l.server.acl.Catalogue().ID("cl.top")
	return c.user.Unrestricted() || l.server.acl.Check(c.user, &acl.Request{Command: id}) == nil
}

func memoryStats(l *loop, _ *session, args [][]byte, w *resp.Writer) { l.report().MemoryStats(args, w) }

func memoryDoctor(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.report().MemoryDoctor(args, w)
}

// memoryPurge collects garbage and returns unused memory to the system. Only the connection that asked waits for it.
func memoryPurge(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.inBackground(args, w, func() func(w *resp.Writer) {
		debug.FreeOSMemory() // may take some 100 ms
		return (*resp.Writer).OK
	})
}

func memoryMallocStats(_ *loop, _ *session, _ [][]byte, w *resp.Writer) { info.MallocStats(w) }
