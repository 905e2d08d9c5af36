package server

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// This file loads the data on disk after a start. Clients are answered meanwhile, but all commands that need the keys are
// refused, as in Redis, so that a client knows that the server is alive and that it should try again later.

// bringUp loads the data on disk, hands it to the loops and starts the background work on it. If the server ends meanwhile,
// that is not an error.
func (s *Server) bringUp() error {
	accept := sync.OnceFunc(s.startAccepting)
	impatient := time.AfterFunc(loadPatience, func() {
		// After the files are read, only a few syncs of the AOF are left. A busy disk must not make an
		// empty server answer LOADING.
		if !s.store.HasReadFiles() {
			accept()
		}
	})
	defer impatient.Stop()
	seal := s.loadSeal()
	data, aof, err := s.store.Load()
	if err == nil {
		err = s.takeOver(data, aof)
	}
	if errors.Is(err, ErrServerClosed) {
		s.log.Notice("Loading was abandoned because the server is shutting down")
		return nil
	}
	if err != nil {
		return err
	}
	s.follower.SetSeal(seal)
	if s.member != nil && s.member.HasLostChanges(s.stream.Revision()) {
		s.log.Warning("This node's files lack changes that it had saved. If another node has more, this one will copy from it")
	}
	s.store.SetLoading(false)
	accept()
	s.tellReady()
	s.keepers.Go(s.tendShards)
	s.keepers.Go(func() { process.WatchQuota(s.log, len(s.loops), s.standBy) })
	s.keepers.Go(s.store.Snapshots.ByPoints)
	s.keepers.Go(s.store.KeepLog)
	s.keepers.Go(s.store.KeepLock)
	s.keepers.Go(s.keepStream)
	s.keepers.Go(s.watchClock)
	s.keepers.Go(s.keepCheckingDurability)
	s.keepers.Go(s.keepLoggingRefusals)
	if s.member != nil {
		s.keepers.Go(s.keepMap)
	}
	if s.listed != nil {
		s.keepers.Go(func() { s.listed.Join(s.stopped) })
	}
	return nil
}

// loadPatience is how long clients wait for a load before they are answered LOADING. Most loads are over by then, and many
// clients treat that answer as a failure. Redis achieves the same by size: it loads the first 2 MB before it looks at its
// clients. Tests change it.
var loadPatience = 200 * time.Millisecond

// startAccepting hands the listeners to the first loop. Clients may already be waiting there.
func (s *Server) startAccepting() {
	s.loops[0].post(&envelope{Deliver: func(l *loop) {
		if s.isDraining() {
			return
		}
		if err := s.accept(l); err != nil && !s.isDraining() { // a shutdown closes the listeners
			s.acceptFailed = err
			s.notify(lifecycle.Abort{})
		}
	}})
}

// takeOver gives the shards their data and their log, and allows all commands.
func (s *Server) takeOver(data *shard.Load, aof *persistence.Log) error {
	err := s.onEachShard(func(l *loop) {
		l.shard.TakeOver(data)
		l.shard.KeepIn(aof)
		l.server.hookEvents(l.index)
	})
	if err == nil && aof != nil {
		err = s.store.UseAOF(aof)
	}
	if err != nil {
		return err
	}
	if host, port, found := strings.Cut(s.config().ReplicaOf, " "); found {
		number, _ := strconv.Atoi(port) // the configuration is valid
		follow := lifecycle.ReplicaOf{Master: lifecycle.Address{Host: host, Port: number}}
		s.shards.ExclusivelyAll(waitForShard, func() { s.notify(follow) })
	}
	return s.onEachShard(func(l *loop) { l.loading = false })
}
