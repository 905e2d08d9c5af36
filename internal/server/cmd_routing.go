package server

import (
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands by which a client of a cluster, or another node, says how its connection
// is to be routed. The rest of CLUSTER is in package clustercmd.

func readOnly(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.readOnly = true
	w.OK()
}

func readWrite(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.readOnly = false
	w.OK()
}

func asking(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.asking = true
	w.OK()
}

// clusterBus answers CLUSTER BUS, with which another node begins. After CLUSTER BUS CONSOLE, the
// connection is a client's again, which may select the databases of standalone-port.
func clusterBus(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if len(args) == 3 && argv.Is(args[2], "CONSOLE") {
		l.resetConn(c) // which drops the node's login
		c.console = true
		w.OK()
		return
	}
	if len(args) > 2 {
		clusterBusRelay(l, c, args, w)
		return
	}
	c.isNode = true
	w.OK()
}
