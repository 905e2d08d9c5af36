package server

import (
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on the connection itself.

// ping answers PING [message]. While a RESP2 connection has subscriptions, the reply has the shape of a message, since its
// client expects nothing else then.
func ping(_ *loop, s *session, args [][]byte, w *resp.Writer) {
	switch {
	case len(args) <= 2 && s.subs != nil && s.version == 2:
		w.Array(2)
		w.BulkString("pong")
		if len(args) == 1 {
			w.BulkString("")
		} else {
			w.Bulk(args[1])
		}
	case len(args) == 1:
		w.Simple("PONG")
	case len(args) == 2:
		w.Bulk(args[1])
	default:
		w.Error(resp.WrongArity("ping"))
	}
}

func echo(_ *loop, _ *session, args [][]byte, w *resp.Writer) { w.Bulk(args[1]) }

func quit(_ *loop, c *conn, _ [][]byte, w *resp.Writer) {
	w.OK()
	c.end()
}

const errNoPassword = argv.ReplyError("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")

func auth(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	var err error
	switch {
	case len(args) == 2 && l.server.acl.Default().HasNoPassword():
		c.noteFailedLogin(acl.DefaultUser)
		err = errNoPassword
	case len(args) == 2:
		err = l.authenticate(c, args[0], acl.DefaultUser, args[1])
	case len(args) == 3:
		err = l.authenticate(c, args[0], string(args[1]), args[2])
	default:
		err = argv.ErrSyntax
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	w.OK()
}

const errHelloNoAuth = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"

// hello answers HELLO [protover [AUTH user password] [SETNAME name]]. If any part is wrong the protocol version does not
// change, but an AUTH and a name before that part take effect, as in Redis.
func hello(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	version := int64(c.version)
	if len(args) > 1 {
		wanted, ok := resp.ParseRedisInt(args[1])
		if !ok {
			w.Error("ERR Protocol version is not an integer or out of range")
			return
		}
		if wanted != 2 && wanted != 3 {
			w.Error("NOPROTO unsupported protocol version")
			return
		}
		version = wanted
	}
	for i := 2; i < len(args); {
		switch {
		case argv.Is(args[i], "AUTH") && i+2 < len(args):
			if err := l.authenticate(c, args[0], string(args[i+1]), args[i+2]); err != nil {
				w.Error(err.Error())
				return
			}
			i += 3
		case argv.Is(args[i], "SETNAME") && i+1 < len(args):
			if !argv.IsPlain(args[i+1]) {
				w.Error(errClientName)
				return
			}
			c.setText(&c.name, string(args[i+1]))
			i += 2
		default:
			w.Error("ERR Syntax error in HELLO option '" + argv.Printed(args[i]) + "'")
			return
		}
	}
	if c.mustAuthenticate() {
		w.Error(errHelloNoAuth)
		return
	}
	c.version = int(version)
	w.Version = c.version
	role, zone := "master", l.server.config().AvailabilityZone
	if l.server.isReplica() {
		role = "replica"
	}
	if zone == "" {
		w.Map(7)
	} else {
		w.Map(8)
	}
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(serverid.RedisVersion)
	w.BulkString("proto")
	w.Int(version)
	w.BulkString("id")
	w.Int(c.id)
	w.BulkString("mode")
	w.BulkString(serverid.Mode(l.server.shownConfig(&c.session)))
	w.BulkString("role")
	w.BulkString(role)
	w.BulkString("modules")
	writeModules(w)
	if zone != "" { // as in Valkey
		w.BulkString("availability_zone")
		w.BulkString(zone)
	}
}

// The module that the server stands in for. Clients look for it in MODULE LIST, HELLO and INFO.

func writeModules(w *resp.Writer) {
	w.Array(1)
	w.Map(4)
	w.BulkString("name")
	w.BulkString(serverid.ModuleName)
	w.BulkString("ver")
	w.Int(serverid.ModuleVersion)
	w.BulkString("path")
	w.BulkString("")
	w.BulkString("args")
	w.Array(0)
}

func moduleList(_ *loop, _ *conn, _ [][]byte, w *resp.Writer) { writeModules(w) }

// reset returns the connection to its initial state.
func reset(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	l.resetConn(c)
	w.Version = c.version
	w.Simple("RESET")
}

func (l *loop) resetConn(c *conn) {
	c.version, c.db, c.reply = 2, 0, replyOn
	c.setText(&c.name, "")
	c.noEvict, c.noTouch = false, false
	c.spareSocket()
	c.tracking = tracking{}
	c.endTransaction()
	c.routing = routing{}
	l.server.welcome(c)
	l.unwatch(c)
	l.leave(c)
	l.stopMonitoring(c)
}

// monitor answers MONITOR: OK, or nothing to a connection that monitors already, as in Redis.
func monitor(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	if l.holds != nil { // in EXEC
		w.Error("ERR MONITOR isn't allowed for DENY BLOCKING client")
		return
	}
	if c.monitoring {
		return
	}
	c.monitoring = true
	l.monitors[c] = struct{}{}
	l.monitorCount.Add(1)
	l.server.monitors.Add(1)
	l.monitored = true
	w.OK()
}
