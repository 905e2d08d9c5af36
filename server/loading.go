package server

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/cmdinfo"
	"github.com/cellserver/cellserver/server/internal/identity"
	"github.com/cellserver/cellserver/server/internal/process"
	"github.com/cellserver/cellserver/shard"
)

// This file loads the data on disk after a start. Clients are answered meanwhile, but all commands that need the keys are
// refused, as in Redis, so that a client knows that the server is alive and that it should try again later.

// bringUp loads the data on disk, hands it to the loops and starts the background work on it. If the server ends meanwhile,
// that is not an error.
func (s *Server) bringUp() error {
	impatient := time.AfterFunc(loadPatience, s.startAccepting)
	defer impatient.Stop()
	load := newLoad(s)
	aof, err := load.run()
	if err == nil {
		err = s.takeOver(load.data, aof)
	}
	if errors.Is(err, ErrServerClosed) {
		s.log.Notice("Loading was abandoned because the server is shutting down")
		return nil
	}
	if err != nil {
		return err
	}
	s.loading.active.Store(false)
	if impatient.Stop() {
		s.startAccepting()
	}
	s.tellReady()
	s.keepers.Go(s.tendShards)
	s.keepers.Go(func() { process.WatchQuota(s.log, len(s.loops), s.standBy) })
	s.keepers.Go(s.snapshots.byPoints)
	s.keepers.Go(s.keepLog)
	s.keepers.Go(s.keepStream)
	if s.member != nil {
		s.keepers.Go(s.keepMap)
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
		if s.closing.Load() {
			return
		}
		if err := s.accept(l); err != nil && !s.closing.Load() { // a shutdown closes the listeners
			s.acceptFailed = err
			s.end()
		}
	}})
}

// takeOver gives the shards their data and their log, and allows all commands.
func (s *Server) takeOver(data *shard.Load, aof *persistence.Log) error {
	err := s.onEachShard(func(l *loop) {
		l.shard.TakeOver(data)
		l.shard.KeepIn(aof)
		l.server.hookEvents(l)
		l.publishShard(l.now)
	})
	if err == nil && aof != nil {
		s.aof.Store(aof)
		aof.Configure(logSettings(s.config())) // CONFIG SET may have changed them meanwhile
		err = s.firstBase(aof)
	}
	if err != nil {
		return err
	}
	if host, port, found := strings.Cut(s.config().ReplicaOf, " "); found {
		number, _ := strconv.Atoi(port) // the configuration is valid
		s.shards.ExclusivelyAll(waitForShard, func() { s.becomeReplica(host, number, nil) })
	}
	return s.onEachShard(func(l *loop) { l.loading = false })
}

// firstBase writes the base of a new log, without which its increments could not be replayed.
func (s *Server) firstBase(aof *persistence.Log) error {
	if !aof.RewriteDue(s.clock.Now()) {
		return nil
	}
	rewrite, err := aof.Rewrite(s.logHeader())
	if err == nil {
		err = s.writeBase(rewrite, s.askingForTime(s.betweenPasses))
	}
	if err != nil {
		return fmt.Errorf("cannot write the append only file: %w", err)
	}
	return nil
}

// A load reads what is on disk into data of its own, apart from the shards that the loops hold.
type load struct {
	server  *Server
	config  *Config // as it was at the beginning: CONFIG SET must not redirect the load halfway
	data    *shard.Load
	options persistence.LoadOptions
	told    time.Time // when progress was last logged
}

func newLoad(s *Server) *load {
	l := &load{server: s, config: s.config(), data: s.shards.NewLoad(), told: time.Now()}
	l.options = persistence.LoadOptions{
		NowNanos:    s.clock.Now(),
		Databases:   l.config.Databases,
		Strict:      l.config.StrictLoad,
		TruncatedOK: l.config.AOFLoadTruncated,
		AnyClock:    l.config.AcceptMachineClock,
		Renamed:     cmdinfo.Renamed(l.config.Renames),
		Progress:    l.progress,
	}
	if l.config.ClusterEnabled {
		l.options.Databases = 1 // no client could select another
	}
	return l
}

// run loads what is on disk, and returns the log to continue with.
func (l *load) run() (*persistence.Log, error) {
	if l.config.AcceptMachineClock {
		found, _, err := l.read(persistence.Discard)
		if err != nil {
			return nil, err
		}
		l.acceptMachineClock(found.ClockNanos)
	}
	found, fromLog, err := l.read(l.data)
	if err != nil {
		return nil, err
	}
	l.finish(found)
	if !fromLog {
		l.resume(found.Stream)
	}
	if s := l.server; l.config.ReplicaOf == "" && s.member == nil { // see rollback.go
		s.stream.Restart(replication.History{ID: identity.NewID(), Offset: found.Stream.Offset})
		s.replicas.guard.watch(found.Stream.Offset)
	}
	if !l.config.AppendOnly {
		return nil, nil
	}
	if !fromLog {
		found = nil
	} else if l.data.PutBackNanos > 0 {
		found.WantBase()
	}
	aof, err := l.server.openAOF(l.config, found)
	if err != nil {
		return nil, fmt.Errorf("cannot open the append only file: %w", err)
	}
	return aof, nil
}

// read reads the log if it is on and exists, or else the last snapshot if there is one. Redis starts with an empty keyspace if
// the log is on but does not exist, and so ignores an existing snapshot.
func (l *load) read(sink persistence.Sink) (found *persistence.Loaded, fromLog bool, err error) {
	if l.config.AppendOnly {
		found, err = persistence.LoadLog(logPlace(l.config, l.server), l.options, sink)
		if !errors.Is(err, fs.ErrNotExist) {
			return found, true, err
		}
	}
	path := filepath.Join(l.config.Dir, l.config.DBFilename)
	found, err = persistence.LoadSnapshot(l.server.snapshots.disk, path, l.options, sink)
	if errors.Is(err, fs.ErrNotExist) {
		return &persistence.Loaded{}, false, nil
	}
	return found, false, err // the error names the file
}

// acceptMachineClock obeys accept-machine-clock: the store's clock becomes the machine's, even though the files have seen a
// later time. Left unchanged, every limit would owe the difference as well, so all are moved back by it: they stand as they did
// when the files were written.
func (l *load) acceptMachineClock(filesNanos int64) {
	ahead := filesNanos - l.server.clock.Now()
	if ahead <= 0 {
		return
	}
	l.data.PutBackNanos = ahead
	l.options.NowNanos += ahead
	l.server.log.Warning("The data is %v ahead of this machine's clock. The server now uses the machine's clock and has moved all limits back by the difference, "+
		"as accept-machine-clock says: they stand as they did when the data was written, so callers wait longer by the time since then. "+
		"Remove the option after this start.", time.Duration(ahead).Round(time.Millisecond))
}

// progress records how far the load is, reports it to the log and systemd every second, and ends the load if the server ends.
func (l *load) progress(done, total int64) error {
	const mib = 1 << 20
	s := l.server
	s.loading.done.Store(done)
	s.loading.total.Store(total)
	if time.Since(l.told) >= process.TellEvery {
		l.told = time.Now()
		status := fmt.Sprintf("Loading: %d of %d MB", done/mib, total/mib)
		s.log.Notice("%s", status)
		process.TellSupervisor(s.config(), s.log, "STATUS="+status+"\n"+process.NeedsTime)
	}
	if s.closing.Load() {
		return ErrServerClosed
	}
	return nil
}

// finish records what was loaded, if there was anything.
func (l *load) finish(found *persistence.Loaded) {
	s := l.server
	if found.From == "" {
		return
	}
	s.clock.NotBefore(found.ClockNanos - l.data.PutBackNanos)
	l.data.Advance(s.clock.Now())
	changes, keys := l.data.ExactChanges(), 0
	for db := range l.config.Databases {
		keys += l.data.Len(db)
	}
	if l.data.PutBackNanos > 0 {
		changes = 0 // the files have the old TATs
	}
	s.snapshots.loaded(found.Found, changes)
	s.log.Notice("DB loaded from %s: %d keys (%d entries read, %d CL.THROTTLE calls applied, %d expired entries left out) in %.3f seconds",
		found.From, keys, found.Entries, found.Throttles, found.Expired, time.Since(s.loading.began).Seconds())
	if found.TornBytes > 0 {
		among := ""
		if found.TornRecords > 0 {
			among = fmt.Sprintf(", with %d whole commands among them", found.TornRecords)
		}
		s.log.Warning("%s ends in the middle of %s: its last %d bytes are cut off%s", found.TornFile, found.TornIn, found.TornBytes, among)
	}
	if warning := found.Warning(); warning != "" {
		s.log.Warning("%s", warning)
		names, err := found.KeepLeftOut(s.snapshots.disk)
		if err != nil {
			s.log.Warning("Could not keep a copy of everything that was left out: %v", err)
		}
		if len(names) > 0 {
			s.log.Warning("A copy of what was left out is in %s", strings.Join(names, ", "))
		}
	}
	if ahead := time.Duration(found.ClockNanos - l.data.PutBackNanos - time.Now().UnixNano()); ahead > clockStep {
		s.log.Warning("The data is %v ahead of this machine's clock, so the store's clock is too: it never goes back. "+
			"Start with accept-machine-clock yes to use the machine's clock instead.", ahead.Round(time.Millisecond))
	}
}

// resume continues the stream of a replica where its snapshot ends, so that the master need not send all keys again. A log does not say
// where its changes end in the stream, so after loading one a replica needs them.
func (l *load) resume(place persistence.StreamPlace) {
	if place.ID != "" && (l.config.ReplicaOf != "" || l.server.followsInCluster()) {
		l.server.stream.Restart(replication.History{ID: place.ID, Offset: place.Offset})
		l.server.stream.SetRelayed(true)
		l.server.stream.Relay(nil, place.DB)
		l.server.stream.SetLeftOut(place.LeftOut)
	}
}

// clockStep is how far the clocks must differ to be worth a warning: more than a restart on the same machine can cause.
const clockStep = time.Second
