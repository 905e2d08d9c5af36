package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/storage"
)

// EndFor shuts the server down cleanly for a signal, SIGINT or SIGTERM, as SHUTDOWN does with the options configured for that
// signal. A running script is ended first. If the AOF or the snapshot can't be saved the server keeps running, as Redis does, unless
// another server has the keys or there is nothing new to save. If the shutdown has already begun, a signal changes nothing.
// With the option safe, the shutdown begins only once the cluster can do without this node. EndFor does not wait for that.
func (s *Server) EndFor(signal string) {
	s.notify(lifecycle.Signal{Name: signal, Safe: s.listed != nil && optionsOfSignal(s.config(), signal).safe})
}

// scheduleShutdown has the first loop act on a signal.
func (s *Server) scheduleShutdown(signal string) {
	stopScript := time.AfterFunc(s.stopTimes.lastReads, s.scripts.Stop) // a short one can finish
	s.loops[0].post(&envelope{OnShard: true, Deliver: func(l *loop) {
		defer stopScript.Stop()
		options := optionsOfSignal(s.config(), signal).Options
		if err := l.requestShutdown(options); err != nil {
			s.keepers.Go(func() { s.endUnsaved(options, err) })
		}
	}})
}

// requestShutdown begins a shutdown. If the save fails, the caller must pass its error to endUnsaved.
func (l *loop) requestShutdown(options lifecycle.Options) error {
	s := l.server
	return driver{server: s, ctx: context.Background(), loop: l}.send(lifecycle.RequestShutdown{
		Options: options, IsLoading: l.loading, HasFiles: len(s.config().Save) > 0 || s.store.AOF() != nil,
	})
}

// saveBeforeEnd makes the keyspace durable for SHUTDOWN. It does so here, where an error can still be reported; changes that
// other connections make after that are saved at the very end.
func (l *loop) saveBeforeEnd(options lifecycle.Options) (err error) {
	s := l.server
	l.exclusively(s.shards.All(), func() {
		mayFail := !options.Save && !options.Force && s.store.NeedsNoSave()
		if err = s.saveAll(options); err != nil && mayFail {
			s.log.Warning("Error trying to save the DB. Exit anyway, since there is nothing new to save: %v", err)
			// With an AOF, a later change gets no reply unless it is written. Without one, the last snapshot is for those.
			if err = nil; s.store.AOF() != nil {
				s.store.Abandon()
			}
		}
		if err == nil {
			s.notify(lifecycle.SaveSucceeded{Options: options})
		}
	})
	return err
}

// endUnsaved goes on with a shutdown whose save has failed, and reports whether the server ends. It
// waits for other servers, so no loop may call it.
func (s *Server) endUnsaved(options lifecycle.Options, cause error) (ends bool) {
	s.notify(lifecycle.SaveFailed{Options: options, Cause: cause.Error()})
	return s.endsSoon()
}

// seekCopy finds out whether another server has the keys that this one can't save.
func (s *Server) seekCopy(ctx context.Context, handOver bool) lifecycle.CopySought {
	if n, _ := s.replicas.count(s.clock.Uptime()); handOver && n > 0 {
		s.transferLeadership(ctx) // first, since this node's Raft log may not take the handover either
	}
	if handOver && s.handOverInCluster(ctx) || s.member != nil && s.member.IsReplaced(ctx) {
		return lifecycle.CopySought{ReplicaTookOver: true}
	}
	return lifecycle.CopySought{MasterHasKeys: s.masterHasKeys()}
}

func (s *Server) cancelShutdown() {
	process.TellSupervisor(s.config(), s.log, "STATUS=Error trying to save the DB, can't exit.\n")
	if s.listed != nil {
		s.listed.Stay()
	}
}

// masterDialTimeout is how long a replica that can't save tries to find out whether its master is there.
const masterDialTimeout = 2 * time.Second

// masterHasKeys reports whether the server is a replica whose keys nobody needs.
func (s *Server) masterHasKeys() bool {
	now := s.status()
	link := now.link
	switch {
	case link == nil:
		return false
	case s.member != nil && now.LastSynced(s.clock.Uptime(), s.conditionOf(link)) == 0:
		return true // the cluster would never promote it, and the next full resync replaces its keys
	case !link.IsUp():
		return false
	}
	// The link to a machine that has died stays up until repl-timeout.
	ctx, cancel := context.WithTimeout(context.Background(), masterDialTimeout)
	defer cancel()
	master, err := s.dialMaster(ctx, net.JoinHostPort(link.Host, strconv.Itoa(link.Port)))
	if err != nil {
		return false
	}
	_ = master.Close()
	return link.IsUp()
}

// saveAll completes the AOF, if there is one, and takes a snapshot if the keys need that or SAVE asks for it. A snapshot does
// not make up for the AOF, because the next start would load the AOF. The caller has all shards.
func (s *Server) saveAll(options lifecycle.Options) error {
	err := s.store.CompleteLog()
	// Beside a complete AOF, the snapshot waits until the clients have gone, and may fail.
	needsSnapshot := len(s.config().Save) > 0 && (err != nil || !s.store.HasCompleteAOF())
	if (options.Save || needsSnapshot) && (err == nil || options.Force) {
		if options.Force {
			s.store.Snapshots.SaveAtEnd(false)
		}
		s.log.Notice("Saving the final RDB snapshot before exiting.")
		// A running snapshot is abandoned at the end, and the last one taken then. That is too late to
		// stay up, so it will not do while snapshots fail.
		failed := s.store.Snapshots.AtOnce()
		if failed == storage.ErrSaving && s.store.Snapshots.Status().Failed {
			failed = errors.New("the last snapshot has failed, and the next is not complete")
		}
		if failed == nil || failed == storage.ErrSaving {
			s.store.Snapshots.SaveAtEnd(true) // also with force, since calls are decided until the end
		} else if err == nil {
			err = failed
		}
	}
	return err
}

// EndRequested returns a channel that is closed when a client has asked the server to shut down. The program should then call
// Shutdown, as it does for a signal.
func (s *Server) EndRequested() <-chan struct{} { return s.endRequested }

// endsSoon reports whether a shutdown has begun and can no longer fail.
func (s *Server) endsSoon() bool { return s.status().Phase >= lifecycle.Committed }
