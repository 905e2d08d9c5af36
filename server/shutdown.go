package server

import (
	"github.com/cellserver/cellserver/server/internal/process"
	"github.com/cellserver/cellserver/server/internal/storage"
)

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

// EndFor shuts the server down cleanly for a signal, SIGINT or SIGTERM, as SHUTDOWN does with the options configured for that
// signal. A running script is ended first. If the keyspace can't be saved the server keeps running, as Redis does, since memory
// then holds the only copy. If the shutdown has already begun, a signal changes nothing.
func (s *Server) EndFor(signal string) {
	if s.endsSoon() {
		return
	}
	s.log.Warning("Received %s scheduling shutdown...", signal)
	s.scripts.Stop()
	s.loops[0].post(&envelope{OnShard: true, Deliver: func(l *loop) {
		options := optionsOfSignal(s.config(), signal)
		if l.saveBeforeEnd(options) == nil || options.force {
			s.requestEnd()
		}
	}})
}

// saveBeforeEnd makes the keyspace durable for SHUTDOWN: always for SHUTDOWN SAVE, and otherwise if there are save points. It
// does so here, where an error can still be reported; changes that other connections make after that are saved at the very end.
// Only the first request to shut down decides how.
func (l *loop) saveBeforeEnd(options shutdownOptions) (err error) {
	s := l.server
	if s.endsSoon() {
		return nil
	}
	s.leavesAtOnce.Store(options.now)
	switch {
	case options.noSave || l.loading: // memory holds less than the disk until the load is complete
		s.store.Snapshots.SaveAtEnd(false)
	case options.save || len(s.config().Save) > 0:
		s.store.Snapshots.SaveAtEnd(true)
		s.log.Notice("Saving the final RDB snapshot before exiting.")
		l.exclusively(s.shards.All(), func() { err = s.store.Snapshots.AtOnce() })
		if err == storage.ErrSaving { // the running snapshot is abandoned at the end, and the last one taken then
			err = nil
		}
		if options.force {
			s.store.Snapshots.SaveAtEnd(false)
		}
	}
	switch {
	case err != nil && options.force:
		s.log.Warning("Error trying to save the DB. Exit anyway: %v", err)
	case err != nil:
		s.log.Warning("Error trying to save the DB, can't exit: %v", err)
		process.TellSupervisor(s.config(), s.log, "STATUS=Error trying to save the DB, can't exit.\n")
	}
	return err
}

// EndRequested returns a channel that is closed when a client has asked the server to shut down. The program should then call
// Shutdown, as it does for a signal.
func (s *Server) EndRequested() <-chan struct{} { return s.endRequested }

func (s *Server) requestEnd() { s.endOnce.Do(func() { close(s.endRequested) }) }

// endsSoon reports whether a shutdown was requested and can no longer fail.
func (s *Server) endsSoon() bool {
	select {
	case <-s.endRequested:
		return true
	default:
		return s.closing.Load()
	}
}
