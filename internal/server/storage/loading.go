package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// firstBase writes the base of a new log, without which its increments could not be replayed.
func (s *Store) firstBase(aof *persistence.Log) error {
	if !aof.Stats().WaitingForBase || !aof.MayRewrite(s.Clock.Now()) {
		return nil
	}
	rewrite, err := aof.Rewrite(s.logHeader())
	if err == nil {
		err = s.writeBase(aof, rewrite, s.askingForTime(s.BetweenPasses))
	}
	switch {
	case err == nil:
	case s.Config().HasDefaultAOF && s.Closing() == nil: // KeepLog tries again
		s.warnOfFailingAOF(err)
	default:
		return fmt.Errorf("cannot write the append only file: %w", err)
	}
	return nil
}

// A load reads what is on disk into data of its own, apart from the shards that the loops hold.
type load struct {
	store   *Store
	config  *config.Config // as it was at the beginning: CONFIG SET must not redirect the load halfway
	files   files
	order   fileOrder
	data    *shard.Load
	options persistence.LoadOptions
	told    time.Time // when progress was last logged
}

// Load reads what is on disk, and returns it with the AOF to continue, which is nil under appendonly no.
func (s *Store) Load() (*shard.Load, *persistence.Log, error) {
	l := newLoad(s)
	aof, err := l.run()
	return l.data, aof, l.adviseOnDamage(err)
}

// UseAOF goes on with the AOF that Load has returned, once the shards write to it.
func (s *Store) UseAOF(aof *persistence.Log) error {
	s.aof.Store(aof)
	aof.Configure(LogSettings(s.Config())) // CONFIG SET may have changed them meanwhile
	return s.firstBase(aof)
}

func newLoad(s *Store) *load {
	l := &load{store: s, config: s.Config(), data: s.Shards.NewLoad(), told: time.Now()}
	l.options = persistence.LoadOptions{
		NowNanos:    s.Clock.Now(),
		Databases:   l.config.Databases,
		Strict:      l.config.StrictLoad,
		TruncatedOK: l.config.AOFLoadTruncated,
		AnyClock:    l.config.AcceptMachineClock,
		Renamed:     cmdinfo.Renamed(l.config.Renames),
		Progress:    l.progress,
	}
	l.data.LimitsOnly = l.config.LimitsOnly
	return l
}

// run loads what is on disk, and returns the log to continue with.
func (l *load) run() (*persistence.Log, error) {
	if err := l.choose(); err != nil {
		return nil, err
	}
	if l.config.AcceptMachineClock {
		found, _, err := l.read(persistence.Discard(l.data.KeepsString))
		if err != nil {
			return nil, err
		}
		l.acceptMachineClock(found.ClockNanos)
	}
	if l.followsMaster() {
		l.options.Shadow = &persistence.Shadow{}
	}
	found, fromLog, err := l.read(l.data)
	if full, isFull := errors.AsType[*process.FullError](err); isFull {
		return nil, l.explainTooLarge(full)
	}
	if err != nil {
		return nil, err
	}
	l.warnOfOtherDatabases()
	l.store.Scripts.Prepare(found.Scripts, found.ByCellserver())()
	l.finish(found)
	if l.store.FilesLoaded != nil {
		l.store.FilesLoaded(found.Policies)
	}
	if l.config.ClusterEnabled {
		l.store.Stream.SetRevision(l.store.RevisionOfFiles(found.Revision, l.keys() > 0))
	} else if !found.Revision.IsZero() {
		l.store.alone.Store(&aloneRun{found.Revision, l.data.ExactChanges()})
	}
	l.findOrigin(found, fromLog)
	l.warnOfOtherNames(found.ClockNanos)
	if fromLog {
		l.passOverSnapshot()
	} else {
		l.passOverAOF()
		l.resume(&found.Found)
	}
	if s := l.store; l.config.ReplicaOf == "" && !s.Config().ClusterEnabled { // see rollback.go in package server
		s.Stream.Restart(replication.History{ID: serverid.NewID(), Offset: found.Stream.Offset})
		s.WatchRollback(found.Stream.Offset)
	}
	l.store.loading.isRead.Store(true)
	if !l.config.AppendOnly {
		l.confirmChoice()
		return nil, nil
	}
	if !fromLog {
		found = nil
	} else if l.data.PutBackNanos > 0 {
		found.WantBase()
	}
	aof, err := l.store.openAOF(l.config, found)
	if err != nil {
		return nil, fmt.Errorf("cannot open the append only file: %w", err)
	}
	l.confirmChoice() // a new AOF has its folder only now
	return aof, nil
}

// read reads the file that was chosen, if there is one.
func (l *load) read(sink persistence.Sink) (found *persistence.Loaded, fromLog bool, err error) {
	if l.order.loadsAOF(l.config) {
		found, err = persistence.LoadLog(logPlace(l.config, l.store), l.options, sink)
		if !errors.Is(err, fs.ErrNotExist) {
			return found, true, err
		}
	}
	found, err = persistence.LoadSnapshot(l.store.Disk, snapshotPath(l.config), l.options, sink)
	if errors.Is(err, fs.ErrNotExist) {
		return &persistence.Loaded{}, false, nil
	}
	return found, false, err // the error names the file
}

// acceptMachineClock obeys accept-machine-clock: the store's clock becomes the machine's, even though the files have seen a
// later time. Left unchanged, every limit would owe the difference as well, so all are moved back by it: they stand as they did
// when the files were written.
func (l *load) acceptMachineClock(filesNanos int64) {
	ahead := filesNanos - l.store.Clock.Now()
	if ahead <= 0 {
		return
	}
	l.data.PutBackNanos, l.data.PutBackFromNanos = ahead, filesNanos
	l.options.NowNanos += ahead
	l.store.Log.Warning("The data is %v ahead of this machine's clock. The server now uses the machine's clock and has moved all limits back by the difference, "+
		"as accept-machine-clock says: they stand as they did when the data was written, so callers wait longer by the time since then. "+
		"Remove the option after this start.", time.Duration(ahead).Round(time.Millisecond))
}

// progress records how far the load is, reports it to the log and systemd every second, and ends the load if the server ends
// or its memory is full.
func (l *load) progress(done, total int64) error {
	const mib = 1 << 20
	s := l.store
	s.loading.done.Store(done)
	s.loading.total.Store(total)
	if time.Since(l.told) >= process.TellEvery {
		l.told = time.Now()
		status := fmt.Sprintf("Loading: %d of %d MB", done/mib, total/mib)
		s.Log.Notice("%s", status)
		process.TellSupervisor(s.Config(), s.Log, "STATUS="+status+"\n"+process.NeedsTime)
	}
	if s.CheckRoom != nil {
		if err := s.CheckRoom(); err != nil {
			return err
		}
	}
	return s.Closing()
}

// finish records what was loaded, if there was anything.
func (l *load) finish(found *persistence.Loaded) {
	s := l.store
	if found.From == "" {
		if l.config.Saves() && l.order == noAOF {
			s.Log.Warning("No data was found in %s, so the server starts empty. If its data is elsewhere, restart it with --dir", l.config.Dir)
		}
		return
	}
	s.Clock.NotBefore(found.ClockNanos - l.data.PutBackNanos)
	l.data.Advance(s.Clock.Now())
	changes, keys := l.data.ExactChanges(), l.keys()
	if l.data.PutBackNanos > 0 {
		changes = 0 // the files have the old TATs
	}
	s.Snapshots.loaded(found.Found, changes)
	s.noteSaved(l.config, changes)
	s.Log.Notice("DB loaded from %s: %d keys (%d entries read, %d CL.THROTTLE calls applied, %d expired entries left out) in %.3f seconds",
		found.From, keys, found.Entries, found.Throttles, found.Expired, time.Since(s.loading.began).Seconds())
	if found.TornBytes > 0 {
		among := ""
		if found.TornRecords > 0 {
			among = fmt.Sprintf(", with %d whole commands among them", found.TornRecords)
		}
		s.Log.Warning("%s ends in the middle of %s: its last %d bytes are cut off%s", found.TornFile, found.TornIn, found.TornBytes, among)
	}
	if warning := found.Warning(); warning != "" {
		s.Log.Warning("%s", warning)
		names, err := found.KeepLeftOut(s.Disk)
		if err != nil {
			s.Log.Warning("Could not keep a copy of everything that was left out: %v", err)
		}
		if len(names) > 0 {
			s.Log.Warning("A copy of what was left out is in %s", strings.Join(names, ", "))
		}
	}
	if ahead := time.Duration(found.ClockNanos - l.data.PutBackNanos - s.Clock.Machine()); ahead > clockStep && !l.config.ClusterEnabled {
		s.Log.Warning("The data is %v ahead of this machine's clock, so the store's clock is too: it never goes back. "+
			"Start with accept-machine-clock yes to use the machine's clock instead.", ahead.Round(time.Millisecond))
	}
}

func (l *load) keys() (n int) {
	for db := range l.config.Databases {
		n += l.data.Len(db)
	}
	return n
}

// resume continues the stream of a replica where its snapshot ends, so that the master need not send all keys again. A log does not say
// where its changes end in the stream, so after loading one a replica needs them. So does one that has begun to keep strings.
func (l *load) resume(found *persistence.Found) {
	switch place := found.Stream; {
	case place.ID == "" || !l.followsMaster():
	case l.config.ClusterEnabled && (l.config.AcceptMachineClock || l.store.Clock.Now() > l.store.Clock.Machine()+int64(clockStep)):
		// Only a full resync can give the keys an earlier time.
	case place.SkipsStrings && !l.config.LimitsOnly:
		l.store.Log.Notice("The snapshot was written by a server that skipped strings, so this replica asks for a full resync")
	case found.ByCellserver() && found.Scripts == nil:
		l.store.Log.Notice("The snapshot was written by a release that stored no scripts, so this replica asks for a full resync")
	default:
		l.store.Stream.Restart(replication.History{ID: place.ID, Offset: place.Offset})
		l.store.Stream.SetRelayed(true)
		l.store.Stream.Relay(nil, place.DB)
		l.store.Stream.SetLeftOut(place.LeftOut)
		l.store.Stream.SetShadow(l.options.Shadow)
	}
}

func (l *load) followsMaster() bool { return l.config.ReplicaOf != "" || l.store.FollowsInCluster() }

// clockStep is how far the clocks must differ to be worth a warning: more than a restart on the same machine can cause.
const clockStep = time.Second

// loading says how far the server has got with loading its data.
type loading struct {
	active      atomic.Bool
	isRead      atomic.Bool
	began       time.Time
	done, total atomic.Int64 // bytes of the files
}
