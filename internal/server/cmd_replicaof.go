package server

import (
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that say which server is the master, and who follows whom.

// replicaOf answers REPLICAOF host port and REPLICAOF NO ONE.
func replicaOf(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	if err := s.status().CheckReplicaOf(); err != nil {
		w.Error(err.Error())
		return
	}
	if argv.Is(args[1], "NO") && argv.Is(args[2], "ONE") {
		if err := l.requestExclusively(lifecycle.ReplicaOfNoOne{}); err != nil {
			w.Error(err.Error())
			return
		}
		w.OK()
		return
	}
	port, ok := resp.ParseRedisInt(args[2])
	if !ok || port < 0 || port > 65535 {
		w.Error("ERR Invalid master port")
		return
	}
	host := string(args[1])
	if !argv.IsPlain(args[1]) {
		w.Error("ERR Invalid master host")
		return
	}
	// Sentinel sends all its commands in transactions, and nobody has told it to give up any keys.
	consent := replication.ToAny
	if c.isInExec {
		consent = replication.ToOlder
	}
	peer, _, _ := c.addresses()
	if k := s.status().link; k != nil && strings.EqualFold(k.Host, host) && k.Port == int(port) {
		if k.HoldsOut() && consent == replication.ToAny {
			k.Allow(consent)
			s.log.Warning("This replica will copy its master, which started without data (user request from '%s')", peer)
			w.OK()
			return
		}
		s.log.Notice("REPLICAOF would result into synchronization with the master we are already connected with. No operation performed.")
		w.Simple("OK Already connected to specified master")
		return
	}
	var err error
	l.exclusively(s.shards.All(), func() {
		if err = s.request(lifecycle.ReplicaOf{Master: lifecycle.Address{Host: host, Port: int(port)}}); err == nil {
			s.status().link.Allow(consent)
		}
	})
	l.lookAround()
	if err != nil {
		w.Error(err.Error())
		return
	}
	s.log.Notice("REPLICAOF %s:%d enabled (user request from '%s')", host, port, peer)
	w.OK()
}

// role answers ROLE.
func role(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	s := l.server
	if k := s.status().link; k != nil {
		w.Array(5)
		w.BulkString("slave")
		w.BulkString(k.Host)
		w.Int(int64(k.Port))
		w.BulkString(k.State())
		offset := int64(-1)
		if k.IsUp() {
			offset = s.stream.Offset()
		}
		w.Int(offset)
		return
	}
	standings := slices.DeleteFunc(s.replicas.standings(l.now), func(r standing) bool { return r.phase != isOnline })
	w.Array(3)
	w.BulkString("master")
	w.Int(s.stream.Offset())
	w.Array(len(standings))
	for _, r := range standings {
		w.Array(3)
		w.BulkString(r.ip)
		w.BulkString(strconv.FormatInt(r.port, 10))
		w.BulkString(strconv.FormatInt(r.acked, 10))
	}
}
