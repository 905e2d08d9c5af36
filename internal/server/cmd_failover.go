package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/resp"
)

// failOver answers FAILOVER [TO host port [FORCE]] [TIMEOUT ms] and FAILOVER ABORT. The reply comes at once; INFO tells how it goes on.
func failOver(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	var err error
	switch {
	case s.member != nil:
		err = lifecycle.ErrFailoverInCluster
	case len(args) == 2 && argv.Is(args[1], "ABORT"):
		err = l.requestExclusively(lifecycle.AbortFailover{FailoverID: s.status().Failover.ID, Reason: "Failover manually aborted"})
	default:
		err = l.beginFailover(args[1:])
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	w.OK()
}

func (l *loop) beginFailover(options [][]byte) error {
	s := l.server
	f, err := parseFailover(s.clock.Uptime(), options)
	if err != nil {
		return err
	}
	defer l.lookAround()
	return s.request(lifecycle.BeginFailover{Failover: *f, Replicas: s.replicasAsPeers()})
}

func parseFailover(uptime time.Duration, options [][]byte) (*lifecycle.Failover, error) {
	f := &lifecycle.Failover{}
	for len(options) > 0 {
		used := 1
		switch option := options[0]; {
		case argv.Is(option, "TIMEOUT") && len(options) > 1 && f.Deadline == 0:
			millis, ok := resp.ParseRedisInt(options[1])
			switch {
			case !ok:
				return nil, argv.ErrNotInteger
			case millis <= 0:
				return nil, argv.ReplyError("ERR FAILOVER timeout must be greater than 0")
			}
			f.Deadline = uptime + time.Duration(min(millis, int64(clock.RestMost/time.Millisecond)*24*365))*time.Millisecond
			used = 2
		case argv.Is(option, "TO") && len(options) > 2 && f.Target.Host == "":
			port, ok := resp.ParseRedisInt(options[2])
			if !ok {
				return nil, argv.ErrNotInteger
			}
			f.Target.Host, f.Target.Port = string(options[1]), int(port)
			used = 3
		case argv.Is(option, "FORCE") && !f.Force:
			f.Force = true
		default:
			return nil, argv.ErrSyntax
		}
		options = options[used:]
	}
	return f, nil
}
