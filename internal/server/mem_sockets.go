package server

import (
	"context"
	"net"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/sockmem"
)

// This file connects package sockmem to the server. The kernel's buffers count against the container's
// limit and not towards maxmemory, so they never cost a key.

// socketWarningEvery is how often evictions for the kernel's buffers are logged.
const socketWarningEvery = 10 * time.Second

func (s *Server) makeSockets() *sockmem.Set {
	var warningDue time.Duration // the set makes one call at a time
	return sockmem.NewSet(sockmem.Options{
		Budget: func(sockets int) int64 {
			return process.SocketBudget(s.machine.memory, s.bounds.Load().ProcessBytes(s.config()), sockets)
		},
		SpareFiles: func() int { return s.config().MaxClients - s.clients() - s.standalone.relay.Len() },
		Uptime:     s.clock.Uptime,
		Evicted: func(connections int, bytes, budget int64) {
			s.stats.Loops[0].Use(func(r *observe.Record) { r.EvictedClients += uint64(connections) })
			if now := s.clock.Uptime(); now >= warningDue {
				warningDue = now + socketWarningEvery
				s.log.Warning("Evicting clients: the kernel's socket buffers take %d bytes, and the memory limit leaves %d for them. "+
					"Look for clients that do not read their replies, or raise the limit.", bytes, budget)
			}
		},
	})
}

// tendSockets runs until the loops have ended.
func (s *Server) tendSockets() {
	for {
		wait, resting, pause := s.sockets.Tend(), restTick, s.pause.Load()
		if s.standalone.relay.Len() > 0 || pause != nil && s.clock.Now() < pause.endNs { // their input wakes no loop
			resting = wait
		}
		if !s.standBy(wait, resting) {
			return
		}
	}
}

// watchTransport returns the socket below a transport, or nil if it has none that counts.
func (s *Server) watchTransport(t netio.Transport) *sockmem.Socket {
	if t.IsUnix() {
		return nil
	}
	switch below := t.(type) {
	case interface{ Descriptor() int }:
		return s.sockets.WatchDescriptor(below.Descriptor())
	case interface{ NetConn() net.Conn }:
		return s.sockets.Watch(below.NetConn())
	}
	return nil
}

// spareSocket must follow each change to what protects a client from eviction.
func (c *conn) spareSocket() { c.socket.Spare(c.noEvict || c.follows()) }

// dialWatchedMaster is dialMaster for a link whose buffers count, and which is never evicted.
func (s *Server) dialWatchedMaster(ctx context.Context, address string) (net.Conn, error) {
	conn, err := s.dialMaster(ctx, address)
	if err != nil {
		return nil, err
	}
	link := s.sockets.Wrap(conn)
	link.Socket.Spare(true)
	return link, nil
}
