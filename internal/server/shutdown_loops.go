package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/process"
)

// This file ends the loops. Each connection is served until it has no more input, and is then closed
// so that its replies arrive. So a call that gets no reply has not been executed.

// stopTimes bound the steps of a stop. Whoever has sent a signal expects an end within seconds, and no
// client may prevent that. Only tests use other times than usualStopTimes.
type stopTimes struct {
	// redirect is how long a node of a cluster goes on redirecting, at most, and redirectSilence how
	// long it waits for the next call to redirect: see shutdown_redirect.go.
	redirect, redirectSilence time.Duration
	// lastReads is how long the loops go on reading from clients that keep sending.
	lastReads time.Duration
	// close is how long clients may take to read their last replies and close.
	close time.Duration
	// closeSilence is how long a client must have been silent to be closed without waiting for it.
	// One that sends again would get a reset, at which many clients drop their unread replies.
	closeSilence time.Duration
}

var usualStopTimes = stopTimes{
	redirect: 3 * time.Second, redirectSilence: time.Second,
	lastReads: 100 * time.Millisecond, close: time.Second, closeSilence: 250 * time.Millisecond,
}

// embeddedCloseSilence replaces closeSilence if a program calls Shutdown by itself, as tests do.
const embeddedCloseSilence = 10 * time.Millisecond

// drain stops accepting and tells the loops to end.
func (s *Server) drain(timeout bool) {
	process.TellSupervisor(s.config(), s.log, process.IsStopping+process.NeedsTime)
	s.listeners.Close()
	s.standalone.relay.Stop()
	if s.status().End.AtOnce {
		s.standalone.relay.Abort()
	}
	s.tell((*loop).stop)
	go s.stopScripts()
	if timeout {
		go s.cutAfter(s.stopTimes.close)
	}
}

// isDraining reports whether the server has stopped accepting.
func (s *Server) isDraining() bool { return s.status().Phase >= lifecycle.Draining }

func (s *Server) cutAfter(timeout time.Duration) {
	select {
	case <-time.After(timeout):
		s.cut()
	case <-s.ended:
	}
}

// stopScripts keeps scripts from holding up the end. Short ones that have arrived can finish first.
func (s *Server) stopScripts() {
	for {
		select {
		case <-time.After(s.stopTimes.lastReads):
			s.scripts.Stop()
		case <-s.stopped:
			return
		}
	}
}

// stop ends the loop once its connections are closed. Replicas leave last.
func (l *loop) stop() {
	l.stopping, l.readsUntilNs = true, l.now
	if !l.server.status().End.AtOnce {
		l.readsUntilNs += int64(l.server.stopTimes.lastReads)
	}
	l.poller.StopAccepting()
	for _, c := range l.conns {
		if !c.follows() {
			l.rouse(c) // for its last reads
		}
	}
}

// dismissWaiting ends the connections of a stopping loop that wait, as for the end of a pause.
func (l *loop) dismissWaiting() {
	if !l.stopping {
		return
	}
	for _, c := range l.conns {
		if c.waiting && c.life == alive && c.batch == nil && !c.follows() {
			c.dismiss()
		}
	}
}

// dismiss closes a connection once its output is written. Until then its input is discarded, because
// a client may send its whole pipeline before it reads.
func (c *conn) dismiss() {
	c.end()
	c.discards = true
	c.flush()
	if c.life != closed {
		c.updateInterest()
		c.loop.rouse(c) // input may have been reported already
	}
}

// discardInput reads once from a dismissed connection, into the batch's free room.
func (c *conn) discardInput(b *batch) {
	if _, err := c.transport.Read(b.input[b.used:]); err != nil && err != netio.ErrWouldBlock {
		c.discards = false
		c.updateInterest()
	}
}

// closeLast closes the transport of a client whose output is written, while the server ends. Serve
// waits for it.
func (s *Server) closeLast(t netio.Transport, lastUseNs int64) {
	if conn, err := t.Release(); err == nil {
		s.lingering.Close(conn, time.Duration(s.clock.Now()-lastUseNs), s.lastSilence(), s.stopTimes.close)
	}
}

// lastSilence returns how long a client must have been silent for this stop not to wait for it.
func (s *Server) lastSilence() time.Duration {
	switch end := s.status().End; {
	case end.AtOnce:
		return 0
	case end.Requested:
		return s.stopTimes.closeSilence
	}
	return embeddedCloseSilence
}

// cut ends the server without waiting for any client.
func (s *Server) cut() {
	s.lingering.Abort()
	s.cutting.Lock()
	defer s.cutting.Unlock()
	s.tell((*loop).cut)
}

// closePollers closes the pollers of loops that have ended. Nobody may wake one afterwards: that would
// write to a descriptor that the last snapshot may have by then.
func (s *Server) closePollers() {
	s.cutting.Lock()
	defer s.cutting.Unlock()
	for _, l := range s.loops {
		l.woken.Store(true)
		l.poller.Close()
	}
}

// cut ends the loop without waiting for any client.
func (l *loop) cut() {
	l.stopping = true
	for _, c := range l.conns {
		if !c.follows() {
			l.close(c)
		}
	}
}
