package server

import (
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/aclcmd"
	"github.com/cellserver/cellserver/internal/server/clustercmd"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/resp"
)

// This file calls the commands that other packages implement. Each adapter passes on what its package
// declares, and nothing else of the server, the loop or the connection.

// adapt turns the handlers of another package into those of the server.
func adapt[H any](from map[string]H, adapter func(H) handler) map[string]handler {
	adapted := make(map[string]handler, len(from))
	for name, h := range from {
		adapted[name] = adapter(h)
	}
	return adapted
}

// join merges tables of handlers, which must have no name in common.
func join(tables ...map[string]handler) map[string]handler {
	all := make(map[string]handler)
	for _, table := range tables {
		for name, h := range table {
			if _, taken := all[name]; taken {
				panic("server: two handlers for " + name)
			}
			all[name] = h
		}
	}
	return all
}

func onKeys(h keycmd.Handler) handler {
	return handler{keyed: func(s *Server, c *call, w *resp.Writer) {
		call := keycmd.Call{Command: &c.command.Command, Key: c.key, Args: c.args}
		if c.conn != nil {
			call.NoTouch, call.Standalone = c.conn.noTouch, c.conn.standalone
		}
		h(&s.keys, call, w)
	}}
}

func onTable(h cmdinfo.Handler) handler {
	return handler{local: func(l *loop, _ *session, args [][]byte, w *resp.Writer) {
		h(l.server.commands.names, args, w)
	}}
}

func onUsers(h aclcmd.Handler) handler {
	return handler{own: func(l *loop, c *conn, args [][]byte, w *resp.Writer) {
		s := l.server
		h(aclcmd.Call{Users: s.users(), Config: s.config(), NowNanos: l.now, Caller: aclCaller{l, c}, Vet: c.vetUsers}, args, w)
	}}
}

// aclCaller is the connection that has sent an ACL command.
type aclCaller struct {
	loop *loop
	conn *conn
}

func (c aclCaller) Disconnect(users []*acl.User)    { c.loop.disconnect(c.conn, users) }
func (c aclCaller) EndSubscriptions(user *acl.User) { c.loop.endSubscriptions(c.conn, user) }

func onNode(h clustercmd.Handler) handler {
	return handler{local: func(l *loop, _ *session, args [][]byte, w *resp.Writer) {
		h(clustercmd.Call{Node: l.server.node, Caller: clusterCaller{l}}, args, w)
	}}
}

// clusterCaller is the client of a loop that has sent a CLUSTER command.
type clusterCaller struct{ loop *loop }

func (c clusterCaller) InBackground(args [][]byte, w *resp.Writer, work func() func(w *resp.Writer)) {
	c.loop.inBackground(args, w, work)
}

func (c clusterCaller) Exclusively(shards []int, step func()) { c.loop.exclusively(shards, step) }
func (c clusterCaller) InStep() bool                          { return c.loop.holds != nil }
func (c clusterCaller) RefusesInStep(w *resp.Writer) bool     { return c.loop.refusesInStep(w) }
func (c clusterCaller) IsTLS() bool                           { return c.loop.server.isTLS(c.loop.client) }

func onStats(h stats.Handler) handler {
	return handler{local: func(l *loop, _ *session, args [][]byte, w *resp.Writer) { h(&l.server.stats, args, w) }}
}
