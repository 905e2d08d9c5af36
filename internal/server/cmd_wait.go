package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that wait for replicas.

const errWaitOnReplica = "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured " +
	"to be writable (which is not the default) writes to replicas are just local and are not propagated."

// wait answers WAIT numreplicas timeout: how many replicas have everything that has changed until now. As in Redis, it does not wait in a
// transaction.
func wait(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	if s.isReplica() {
		w.Error(errWaitOnReplica)
		return
	}
	wanted, ok := resp.ParseRedisInt(args[1])
	if !ok {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	if until, ok := l.waitUntil(args[2], w); ok {
		l.inSteps(args, w, &replicaWait{conn: c, offset: s.stream.Offset(), wanted: int(wanted), untilNs: until})
	}
}

// waitUntil parses a number of milliseconds, 0 for ever, and returns when they are over by the store's clock. It writes the error if there is
// one.
func (l *loop) waitUntil(word []byte, w *resp.Writer) (nanos int64, ok bool) {
	timeout, ok := resp.ParseRedisInt(word)
	switch {
	case !ok:
		w.Error("ERR timeout is not an integer or out of range")
		return 0, false
	case timeout < 0:
		w.Error("ERR timeout is negative")
		return 0, false
	case timeout == 0 || timeout > int64(longestPause/time.Millisecond):
		timeout = int64(longestPause / time.Millisecond)
	}
	return l.now + timeout*clock.NanosPerMilli, true
}

// waitAOF answers WAITAOF numlocal numreplicas timeout: whether the log has everything that has changed until now on disk, and how many
// replicas' logs have.
func waitAOF(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	local, ok := resp.ParseRedisInt(args[1])
	if !ok || local < 0 || local > 1 {
		w.Error("ERR value is out of range, must be between 0 and 1")
		return
	}
	wanted, ok := resp.ParseRedisInt(args[2])
	if !ok || wanted < 0 {
		w.Error("ERR value is out of range, must be positive")
		return
	}
	until, ok := l.waitUntil(args[3], w)
	aof := s.store.AOF()
	switch {
	case !ok:
	case s.isReplica():
		w.Error("ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
	case local == 1 && aof == nil:
		w.Error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
	default:
		t := &replicaWait{conn: c, offset: s.stream.Offset(), wanted: int(wanted), untilNs: until, onDisk: true, log: aof, wantsLog: local == 1}
		if aof != nil {
			l.exclusively(s.shards.All(), s.shards.HandOverRest)
			t.position = aof.Position()
		}
		l.inSteps(args, w, t)
	}
}
