package server

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/listen"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/sys/urlsecret"
)

// Serve accepts connections, runs the loops and loads the data on disk. It returns when the loops have ended and the last
// snapshot is taken: ErrServerClosed after Shutdown, or another error if the data can't be loaded.
func (s *Server) Serve() error {
	s.shards.RequireLocks(true)
	defer close(s.ended)
	defer s.sockets.Close()
	defer s.tellEnd()
	defer s.store.UnlockDir()
	defer process.RemovePIDFile(s.config())
	defer s.log.Finish()
	s.store.BeginLoading()
	if len(s.listeners.Metrics) > 0 {
		port := s.openWeb()
		defer port.Close()
	}
	if s.tls.Load() != nil {
		s.keepers.Go(s.watchCertificates)
	}
	if s.passwords != nil {
		s.keepers.Go(s.watchPasswords)
	}
	if s.policies.HasFile() {
		s.keepers.Go(s.watchPolicies)
	}
	s.keepers.Go(s.watchProgress)
	s.keepers.Go(s.keepWatchingHealth)
	s.keepers.Go(s.followMemoryLimit)
	s.keepers.Go(s.tendSockets)
	var failed error
	s.keepers.Go(func() {
		if failed = s.bringUp(); failed != nil {
			s.notify(lifecycle.Abort{})
			s.tell((*loop).cut) // no client has been promised anything
		}
	})
	var running sync.WaitGroup
	for _, l := range s.loops {
		running.Go(l.run)
	}
	running.Wait()
	s.notify(lifecycle.LoopsEnded{})
	close(s.stopped)
	s.follower.Close()
	s.leaveCluster()
	s.keepers.Wait()
	s.shards.RequireLocks(false) // no other goroutine is left
	s.closePollers()             // keepers may have written to loops until now
	err := errors.Join(failed, s.acceptFailed, s.store.CloseLog())
	if !s.store.IsLoading() {
		err = errors.Join(err, s.store.Snapshots.AtEnd())
		if err == nil {
			s.saveSeal()
		}
	}
	s.store.ClosePolicies()
	s.refusalLog.Close() // after the keys are saved, which a slow log must not delay
	if err != nil {
		fatal(s.log, err)
		return err
	}
	s.log.Warning("cellserver is now ready to exit, bye bye...")
	return ErrServerClosed
}

// tellEnd closes the connections of clients that have sent SHUTDOWN. As with Redis, they may start another server then.
// It returns when all connections are closed.
func (s *Server) tellEnd() {
	for _, l := range s.loops {
		for _, transport := range l.awaitEnd {
			s.closeLast(transport, 0) // such a client waits for the end
		}
	}
	s.lingering.Wait()
	s.standalone.relay.Wait()
}

// Shutdown ends the server, and returns after Serve has. A node of a cluster first hands over its slots
// and the leadership, and redirects its clients until they have moved. Then the server stops accepting,
// answers the commands that have arrived, and closes the connections. It does not wait for idle clients
// to close theirs.
//
// Once ctx is done, Shutdown cuts the connections whose peers don't read, and returns the context's
// error. After EndRequested, each step also has a timeout of its own, so ctx needs none.
func (s *Server) Shutdown(ctx context.Context) error {
	_ = driver{server: s, ctx: ctx}.send(lifecycle.Stop{}) // it is never refused
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		s.notify(lifecycle.Abort{}) // another call may still be handing over
		s.cut()
		s.standalone.relay.Abort()
		<-s.ended
		return ctx.Err()
	}
}

// fatal logs why a server did not start or did not end cleanly. The caller that gets the error reports it too, but tools that
// start a server and wait for it read only the log.
func fatal(log *logging.Logger, err error) {
	var listening *listen.Error
	if errors.As(err, &listening) {
		log.Warning("%s", listening.Summary)
		return
	}
	log.Warning("Fatal error: %s", strings.ReplaceAll(urlsecret.Hide(err.Error(), os.Args), "\n", "; "))
}
