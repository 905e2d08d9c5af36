package server

// enterBus hands a connection from another node to package consensus. The other speaks again, so it has the reply to CLUSTER BUS; one that did
// not wait for that is no node.
func (l *loop) enterBus(c *conn) {
	if c.pending || len(c.in) > 0 || c.unsentBytes() > 0 {
		l.close(c)
		return
	}
	l.forget(c)
	conn, err := c.transport.Release()
	if err != nil {
		l.server.log.Warning("Cluster: a connection from another node is lost: %v", err)
		return
	}
	l.server.sockets.Watch(conn).Spare(true)
	l.server.keepers.Go(func() { l.server.member.Serve(conn) })
}
