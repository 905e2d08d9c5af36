package server

import (
	"cmp"
	"time"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the subcommands of DEBUG that the libraries' test helpers use. They need test-mode, which
// cannot be turned on while the server runs.

const errNoTestMode = "ERR this needs a server that was started with test-mode yes"

// latestTestTime leaves room for long limits before Unix nanoseconds overflow.
var latestTestTime = time.Date(2150, time.January, 1, 0, 0, 0, 0, time.UTC)

// checkTestClock refuses wherever a false time could reach a file or another server, since it would
// stay there.
func (s *Server) checkTestClock() error {
	replicas, _ := s.replicas.count(0)
	switch c := s.config(); {
	case !c.TestMode:
		return argv.ReplyError(errNoTestMode)
	case c.ClusterEnabled || c.Saves() || s.isReplica() || replicas > 0:
		return argv.ReplyError("ERR the clock advances or stops only on a single server without save and appendonly")
	}
	return nil
}

func debugAdvanceClock(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	if err := s.checkTestClock(); err != nil {
		w.Error(err.Error())
		return
	}
	millis, isNumber := resp.ParseRedisInt(args[2])
	if !isNumber || millis < 0 || millis > latestTestTime.Sub(time.Unix(0, s.clock.Now())).Milliseconds() {
		w.Error("ERR the time must be whole milliseconds from 0, and end before the year 2150")
		return
	}
	by := time.Duration(millis) * time.Millisecond
	s.clock.Move(by)
	l.readClock()
	l.exclusively(s.shards.All(), func() { // for the rest of a pipeline
		if stoppedNs := s.stoppedNs.Load(); stoppedNs != 0 {
			s.stopLimitsAt(stoppedNs + int64(by))
		} else {
			s.shards.Advance(l.now)
		}
	})
	w.OK()
}

// debugStopClock stops only the time of limits and keys. Timeouts and pauses still end.
func debugStopClock(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	s := l.server
	if err := s.checkTestClock(); err != nil {
		w.Error(err.Error())
		return
	}
	l.exclusively(s.shards.All(), func() { s.stopLimitsAt(s.timeOfLimits()) })
	w.OK()
}

// stopLimitsAt needs all shards.
func (s *Server) stopLimitsAt(nowNs int64) {
	s.stoppedNs.Store(nowNs)
	for i := range s.shards.Count() {
		s.shards.At(i).Engine().StopAt(nowNs)
	}
}

// timeOfLimits returns the time by which the engines decide, for those that hold no shard.
func (s *Server) timeOfLimits() int64 { return cmp.Or(s.stoppedNs.Load(), s.clock.Now()) }

func debugRejectedCalls(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	if !l.server.config().TestMode {
		w.Error(errNoTestMode)
		return
	}
	replies := l.server.rejectedCalls.Take()
	w.Array(len(replies))
	for _, reply := range replies {
		w.BulkString(reply)
	}
}
