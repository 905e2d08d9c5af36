package server

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the subcommands of CLIENT that act on other connections.

// longestPause is the longest pause that CLIENT PAUSE accepts: a hundred years. Beyond some length Redis's own arithmetic
// overflows and it pauses no client; we refuse.
const longestPause = 100 * 365 * 24 * time.Hour

// clientPauseFor answers CLIENT PAUSE milliseconds [WRITE|ALL].
func clientPauseFor(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	all := true
	switch {
	case len(args) > 4:
		w.Error(resp.UnknownSubcommandOrArity("client", args[1]))
		return
	case len(args) == 3 || argv.Is(args[3], "ALL"):
	case argv.Is(args[3], "WRITE"):
		all = false
	default:
		w.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	milliseconds, ok := resp.ParseRedisInt(args[2])
	switch {
	case !ok:
		w.Error("ERR timeout is not an integer or out of range")
		return
	case milliseconds < 0:
		w.Error("ERR timeout is negative")
		return
	case milliseconds > int64(longestPause/time.Millisecond):
		w.Error("ERR timeout is out of range")
		return
	}
	l.server.pauseClients(l.now, time.Duration(milliseconds)*time.Millisecond, all)
	l.lookAround()
	w.OK()
}

func clientUnpause(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	l.server.unpauseClients()
	w.OK()
}

// clientUnblock answers CLIENT UNBLOCK id [TIMEOUT|ERROR], which ends a WAIT. A connection that waits for anything else, such as the end of
// a pause, is left alone.
func clientUnblock(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	switch {
	case len(args) > 4:
		w.Error(resp.UnknownSubcommandOrArity("client", args[1]))
		return
	case len(args) == 4 && !argv.Is(args[3], "TIMEOUT") && !argv.Is(args[3], "ERROR"):
		w.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	id, ok := resp.ParseRedisInt(args[2])
	if !ok {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	found := 0
	l.exclusively(l.server.shards.All(), func() {
		c := l.server.client(id)
		if c == nil || !c.waiting || c.task == nil {
			return
		}
		if t, waits := c.task.steps.(*replicaWait); waits {
			found = 1
			t.untilNs, t.cutOff = 0, len(args) == 4 && argv.Is(args[3], "ERROR")
			c.loop.post(&envelope{Deliver: (*loop).lookAtReplicas})
		}
	})
	w.Int(int64(found))
}

// The classes of connections, as CLIENT LIST TYPE, CLIENT KILL TYPE and client-output-buffer-limit name them. The link to a master is not
// in the list of clients, so none is ever a master.
const (
	classNormal  = "normal"
	classPubsub  = "pubsub"
	classMaster  = "master"
	classReplica = "replica"
)

// parseClass reads a class's name, in any case.
func parseClass(word []byte) (class string, ok bool) {
	switch class = strings.ToLower(string(word)); class {
	case classNormal, classPubsub, classMaster, classReplica:
		return class, true
	case "slave":
		return classReplica, true
	}
	return "", false
}

func (c *conn) class() string {
	switch {
	case c.follows():
		return classReplica
	case c.subs != nil:
		return classPubsub
	}
	return classNormal
}

// A clientFilter selects the connections that CLIENT KILL closes: those that match every field that is set.
type clientFilter struct {
	id          int64
	class       string
	peer, local string // addresses
	user        *acl.User
	skipCaller  bool
}

func (f *clientFilter) fits(caller *conn) func(c *conn) bool {
	return func(c *conn) bool {
		peer, local, _ := c.addresses()
		return (f.id == 0 || f.id == c.id) &&
			(f.class == "" || f.class == c.class()) &&
			(f.peer == "" || f.peer == peer) &&
			(f.local == "" || f.local == local) &&
			(f.user == nil || f.user == c.user) &&
			(!f.skipCaller || c != caller)
	}
}

// parseClientFilter reads the pairs of CLIENT KILL: ID, TYPE, ADDR, LADDR, USER, SKIPME.
func parseClientFilter(users *acl.Store, words [][]byte) (f clientFilter, err error) {
	f.skipCaller = true
	for ; len(words) > 0; words = words[2:] {
		if len(words) == 1 {
			return f, argv.ErrSyntax
		}
		option, value := words[0], words[1]
		var ok bool
		switch {
		case argv.Is(option, "ID"):
			if f.id, ok = resp.ParseRedisInt(value); !ok || f.id < 1 {
				return f, argv.ReplyError("ERR client-id should be greater than 0")
			}
		case argv.Is(option, "TYPE"):
			if f.class, ok = parseClass(value); !ok {
				return f, argv.ReplyError("ERR Unknown client type '" + string(value) + "'")
			}
		case argv.Is(option, "ADDR"):
			f.peer = string(value)
		case argv.Is(option, "LADDR"):
			f.local = string(value)
		case argv.Is(option, "USER"):
			if f.user = users.User(string(value)); f.user == nil {
				return f, argv.ReplyError("ERR No such user '" + string(value) + "'")
			}
		case argv.Is(option, "SKIPME") && argv.Is(value, "YES"):
			f.skipCaller = true
		case argv.Is(option, "SKIPME") && argv.Is(value, "NO"):
			f.skipCaller = false
		default:
			return f, argv.ErrSyntax
		}
	}
	return f, nil
}

// clientKill answers CLIENT KILL addr:port, with OK or an error, and CLIENT KILL option value..., with a count.
func clientKill(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if len(args) == 3 {
		filter := clientFilter{peer: string(args[2])}
		if filter.peer == "" || l.kill(c, filter.fits(c)) == 0 {
			w.Error("ERR No such client")
			return
		}
		w.OK()
		return
	}
	filter, err := parseClientFilter(l.server.acl, args[2:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	w.Int(int64(l.kill(c, filter.fits(c))))
}
