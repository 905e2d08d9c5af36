package server

import (
	"time"

	"github.com/cellserver/cellserver/resp"
)

// This file has the subcommands of DEBUG that the libraries' test helpers use. They need test-mode, which
// cannot be turned on while the server runs.

const errNoTestMode = "ERR this needs a server that was started with test-mode yes"

// latestTestTime leaves room for long limits before Unix nanoseconds overflow.
var latestTestTime = time.Date(2150, time.January, 1, 0, 0, 0, 0, time.UTC)

// debugAdvanceClock refuses wherever the later time could reach a file or another server, since it
// would stay there.
func debugAdvanceClock(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	millis, isNumber := resp.ParseRedisInt(args[2])
	replicas, _ := s.replicas.count(0)
	switch c := s.config(); {
	case !c.TestMode:
		w.Error(errNoTestMode)
	case c.ClusterEnabled || c.Saves() || s.isReplica() || replicas > 0:
		w.Error("ERR the clock advances only on a single server without save and appendonly")
	case !isNumber || millis < 0 || millis > latestTestTime.Sub(time.Unix(0, s.clock.Now())).Milliseconds():
		w.Error("ERR the time must be whole milliseconds from 0, and end before the year 2150")
	default:
		s.clock.Move(time.Duration(millis) * time.Millisecond)
		l.readClock()
		l.exclusively(s.shards.All(), func() { s.shards.Advance(l.now) }) // for the rest of a pipeline
		w.OK()
	}
}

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
