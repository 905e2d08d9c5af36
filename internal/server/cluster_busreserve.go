package server

import (
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
)

// This file keeps maxclients from locking other nodes out. They come to the same port as clients, so a
// node that is full lets a few more connections in, which may only authenticate and enter the bus.

const (
	// busReserveSize is how many connections beyond maxclients may be waiting to show what they are.
	busReserveSize = 64
	// busReserveTimeout is how long they may take for it.
	busReserveTimeout = time.Second
)

const errMaxClients = argv.ReplyError("ERR max number of clients reached")

// A busReserve holds those connections, the oldest first.
type busReserve struct {
	mu    sync.Mutex
	conns []*conn
}

// add takes a connection in, on its loop. If there is no room the oldest goes, so that idle clients
// cannot occupy the reserve.
func (r *busReserve) add(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns = append(r.conns, c); len(r.conns) > busReserveSize {
		r.conns[len(r.conns)-1-busReserveSize].expireReserve()
	}
	time.AfterFunc(busReserveTimeout, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if slices.Contains(r.conns, c) { // otherwise its loop may have ended
			c.expireReserve()
		}
	})
}

// remove frees the place of a connection that leaves its loop.
func (r *busReserve) remove(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = slices.DeleteFunc(r.conns, func(other *conn) bool { return other == c })
}

func (r *busReserve) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns)
}

// expireReserve has the connection's loop refuse it, or hand it to the bus if it has asked for that.
func (c *conn) expireReserve() {
	c.loop.post(&envelope{Deliver: func(l *loop) {
		switch {
		case c.life == closed:
		case c.batch != nil || c.stalled() || c.life != alive:
			l.close(c)
		case c.isNode:
			l.enterBus(c)
		default:
			l.server.rejected.Add(1)
			c.out = append(c.out, "-"+errMaxClients+"\r\n"...)
			c.end()
			c.flush()
		}
	}})
}

// checkBusReserve ends a connection in the reserve that turns out to be a client's.
func checkBusReserve(l *loop, c *conn, cmd *operation, _ [][]byte, _ way) error {
	if !c.inReserve || cmd.Action == command.LogsIn || cmd.Action == command.EntersBus {
		return nil
	}
	l.server.rejected.Add(1)
	c.end()
	return errMaxClients
}
