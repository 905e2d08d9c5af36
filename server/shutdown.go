package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/server/internal/process"
	"github.com/cellserver/cellserver/server/internal/storage"
)

// EndFor shuts the server down cleanly for a signal, SIGINT or SIGTERM, as SHUTDOWN does with the options configured for that
// signal. A running script is ended first. If the AOF or the snapshot can't be saved the server keeps running, as Redis does, unless
// another server has the keys. If the shutdown has already begun, a signal changes nothing.
// With the option safe, the shutdown begins only once all other cluster-nodes are up. EndFor does not wait for that.
func (s *Server) EndFor(signal string) {
	if s.listed == nil || !optionsOfSignal(s.config(), signal).safe || s.endsSoon() {
		s.endNowFor(signal)
		return
	}
	go func() {
		if s.listed.AwaitOthers(s.stopped) {
			s.endNowFor(signal)
		}
	}()
}

func (s *Server) endNowFor(signal string) {
	if s.endsSoon() {
		return
	}
	s.log.Warning("Received %s scheduling shutdown...", signal)
	stopScript := time.AfterFunc(s.stopTimes.lastReads, s.scripts.Stop) // a short one can finish
	s.loops[0].post(&envelope{OnShard: true, Deliver: func(l *loop) {
		defer stopScript.Stop()
		options := optionsOfSignal(s.config(), signal)
		if err := l.saveBeforeEnd(options); err != nil {
			s.keepers.Go(func() { s.endUnsaved(options, err) })
			return
		}
		s.requestEnd()
	}})
}

// saveBeforeEnd makes the keyspace durable for SHUTDOWN. It does so here, where an error can still be reported; changes that
// other connections make after that are saved at the very end. Only the first request to shut down decides how.
func (l *loop) saveBeforeEnd(options shutdownOptions) (err error) {
	s := l.server
	if s.endsSoon() {
		return nil
	}
	s.leavesAtOnce.Store(options.now)
	if options.noSave || l.loading { // memory holds less than the disk until the load is complete
		s.store.Snapshots.SaveAtEnd(false)
		return nil
	}
	if snapshots := options.save || len(s.config().Save) > 0; snapshots || s.store.AOF() != nil {
		l.exclusively(s.shards.All(), func() { err = s.saveAll(snapshots, options.force) })
	}
	return err
}

// endUnsaved goes on with a shutdown whose save has failed, and reports whether the server ends. Without
// force it does so only if another server has the keys. It waits for other servers, so no loop may call it.
func (s *Server) endUnsaved(options shutdownOptions, cause error) (ends bool) {
	s.leaving.Lock()
	defer s.leaving.Unlock()
	switch {
	case s.endsSoon():
		return true
	case !options.save && (s.leaveKeysToReplica() || s.masterHasKeys()):
		s.log.Warning("Error trying to save the DB. Exit anyway, since the master has the keys: %v", cause)
		s.store.Abandon()
	case options.force:
		s.log.Warning("Error trying to save the DB. Exit anyway: %v", cause)
	default:
		s.log.Warning("Error trying to save the DB, can't exit: %v", cause)
		process.TellSupervisor(s.config(), s.log, "STATUS=Error trying to save the DB, can't exit.\n")
		if s.listed != nil {
			s.listed.Stay()
		}
		return false
	}
	s.requestEnd()
	return true
}

// leaveKeysToReplica hands over for a master that can't save, and reports whether a replica has taken over.
func (s *Server) leaveKeysToReplica() bool {
	if s.member == nil || s.isReplica() {
		return false
	}
	ctx := context.Background()
	if n, _ := s.replicas.count(s.clock.Uptime()); n > 0 {
		s.transferLeadership(ctx) // first, since this node's Raft log may not take the handover either
	}
	return s.handOverInCluster(ctx) || s.member.IsReplaced(ctx)
}

// masterDialTimeout is how long a replica that can't save tries to find out whether its master is there.
const masterDialTimeout = 2 * time.Second

// masterHasKeys reports whether the server is a replica whose keys nobody needs.
func (s *Server) masterHasKeys() bool {
	link := s.link.Load()
	switch {
	case link == nil:
		return false
	case s.member != nil && s.lastSynced() == 0:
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

// saveAll completes the AOF, if there is one, and takes a snapshot if that is wanted. A snapshot does not make up for the AOF,
// because the next start would load the AOF. The caller has all shards.
func (s *Server) saveAll(snapshots, force bool) error {
	err := s.store.CompleteLog()
	if snapshots && (err == nil || force) {
		if force {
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
	if err != nil {
		s.store.ApplySkipping() // the server may keep running
	} else if !force {
		s.endsSaved.Store(true)
	}
	return err
}

// EndRequested returns a channel that is closed when a client has asked the server to shut down. The program should then call
// Shutdown, as it does for a signal.
func (s *Server) EndRequested() <-chan struct{} { return s.endRequested }

func (s *Server) requestEnd() { s.endOnce.Do(func() { close(s.endRequested) }) }

// endsSoon reports whether a shutdown was requested and can no longer fail.
func (s *Server) endsSoon() bool { return s.isEndRequested() || s.closing.Load() }
