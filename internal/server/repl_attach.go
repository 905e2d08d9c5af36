package server

import (
	"net"
	"strconv"
)

// This file adds connections to the replicas, and removes them at their end.

// introduces makes sure that there is something to keep what the connection says as a replica.
func (c *conn) introduces() {
	if c.replica == nil {
		c.replica = &replica{conn: c, ip: c.peerIP(), saved: -1}
	}
}

// peerIP returns the address of the connection's peer without the port.
func (c *conn) peerIP() string {
	peer, _, _ := c.addresses()
	host, _, err := net.SplitHostPort(peer)
	if err != nil {
		return peer
	}
	return host
}

// name describes the replica in the log, by the address at which it can be reached, as far as it has said so.
func (r *replica) name() string {
	if r.port > 0 {
		return net.JoinHostPort(r.ip, strconv.FormatInt(r.port, 10))
	}
	return r.ip + ":<unknown-replica-port>"
}

// attach makes a connection a replica for good.
func (l *loop) attach(c *conn) {
	r := c.replica
	r.follows, r.gone = true, make(chan struct{})
	c.spareSocket()
	r.heardNs.Store(l.now)
	l.server.replicas.add(r)
	l.replicas[c] = struct{}{}
	l.feeds.Store(true)
}

// detach undoes that at the end of the connection.
func (l *loop) detach(c *conn) {
	if !c.follows() {
		return
	}
	r := c.replica
	close(r.gone)
	r.first = nil
	if r.reader != nil {
		r.reader.Close()
	}
	delete(l.replicas, c)
	l.feeds.Store(len(l.replicas) > 0)
	l.server.replicas.remove(r, l.server.clock.Uptime())
	l.server.log.Notice("Connection with replica %s lost.", r.name())
}
