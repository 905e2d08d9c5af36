package server

import "github.com/cellserver/cellserver/server/internal/process"

// end stops accepting and tells the loops to end.
func (s *Server) end() {
	if !s.closing.Swap(true) {
		process.TellSupervisor(s.config(), s.log, process.IsStopping+process.NeedsTime)
		s.scripts.Stop()
		s.listeners.Close()
		s.tell((*loop).stop)
	}
}

// stop ends the loop once its connections are closed. Those with nothing left to write are closed at once; replicas leave last.
func (l *loop) stop() {
	l.stopping = true
	l.poller.StopAccepting()
	for _, c := range l.conns {
		if c.follows() {
			continue
		}
		c.end()
		if c.batch == nil {
			c.flush()
		}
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
