package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
)

// failOver answers FAILOVER [TO host port [FORCE]] [TIMEOUT ms] and FAILOVER ABORT. The reply comes at once; INFO tells how it goes on.
func failOver(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	if s.member != nil {
		w.Error("ERR FAILOVER not allowed in cluster mode.")
		return
	}
	if len(args) == 2 && argv.Is(args[1], "ABORT") {
		f := s.failover.Load()
		if f == nil {
			w.Error("ERR No failover in progress.")
			return
		}
		l.exclusively(s.shards.All(), func() { s.abortFailover(f, "Failover manually aborted") })
		w.OK()
		return
	}
	f, err := parseFailover(s.clock.Uptime(), args[1:])
	if err == nil {
		err = s.beginFailover(f)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	l.lookAround()
	w.OK()
}

func parseFailover(uptime time.Duration, options [][]byte) (*failover, error) {
	f := &failover{}
	for len(options) > 0 {
		used := 1
		switch option := options[0]; {
		case argv.Is(option, "TIMEOUT") && len(options) > 1 && f.until == 0:
			millis, ok := resp.ParseRedisInt(options[1])
			switch {
			case !ok:
				return nil, argv.ErrNotInteger
			case millis <= 0:
				return nil, argv.ReplyError("ERR FAILOVER timeout must be greater than 0")
			}
			f.until = uptime + time.Duration(min(millis, int64(clock.RestMost/time.Millisecond)*24*365))*time.Millisecond
			used = 2
		case argv.Is(option, "TO") && len(options) > 2 && f.host == "":
			port, ok := resp.ParseRedisInt(options[2])
			if !ok {
				return nil, argv.ErrNotInteger
			}
			f.host, f.port = string(options[1]), int(port)
			used = 3
		case argv.Is(option, "FORCE") && !f.force:
			f.force = true
		default:
			return nil, argv.ErrSyntax
		}
		options = options[used:]
	}
	return f, nil
}

// beginFailover checks, in Redis's order, that there is a replica to hand over to.
func (s *Server) beginFailover(f *failover) error {
	replicas := s.replicas.standings(s.clock.Now())
	target := slices.IndexFunc(replicas, func(r standing) bool { return f.means(&r) })
	switch {
	case s.failover.Load() != nil:
		return errFailingOver
	case s.isReplica():
		return argv.ReplyError("ERR FAILOVER is not valid when server is a replica.")
	case len(replicas) == 0:
		return argv.ReplyError("ERR FAILOVER requires connected replicas.")
	case f.force && (f.until == 0 || f.host == ""):
		return argv.ReplyError("ERR FAILOVER with force option requires both a timeout and target HOST and IP.")
	case f.host != "" && target < 0:
		return argv.ReplyError("ERR FAILOVER target HOST and PORT is not a replica.")
	case f.host != "" && replicas[target].phase != isOnline:
		return argv.ReplyError("ERR FAILOVER target replica is not online.")
	case !s.failover.CompareAndSwap(nil, f):
		return errFailingOver
	}
	s.log.Notice("FAILOVER requested to %s.", f)
	s.keepers.Go(func() { s.failOver(f) })
	return nil
}

const errFailingOver = argv.ReplyError("ERR FAILOVER already in progress.")
