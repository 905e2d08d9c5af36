package storage

import (
	"errors"
	"math"
	"os"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file keeps the append-only file: Redis's AOF. Every engine reports its changes to its loop's batch. The loop that has
// used a shard hands the batch to the log when the policy requires it, and before a reply leaves, the log is as safe as the
// policy says: see loop.finish in package server.

// everyTick is how often the log does its timed work.
const everyTick = 100 * time.Millisecond

// everyLook is how often it does so while all loops rest. There is nothing to write then, but the files may disappear.
const everyLook = 5 * time.Second

func logPlace(c *config.Config, s *Store) persistence.Place { return placeOn(s.Disk, c) }

func placeOn(disk vfs.FS, c *config.Config) persistence.Place {
	return persistence.Place{FS: disk, Dir: c.Dir, DirName: c.AppendDirname, FileName: c.AppendFilename}
}

// LogSettings returns the directives that an open AOF goes by.
func LogSettings(c *config.Config) persistence.Settings {
	policy, err := persistence.ParsePolicy(c.AppendFsync)
	if err != nil {
		panic("server: the table of directives allows an invalid appendfsync: " + err.Error())
	}
	settings := persistence.Settings{Policy: policy, RewritePercentage: c.AutoAOFRewritePercentage, RewriteMinBytes: c.AutoAOFRewriteMinSize}
	if choosesRewrites(c) {
		settings.RewriteMinBytes = math.MaxInt64 // the allowance takes the place of Redis's rule
	}
	return settings
}

// WritesThrough reports whether the AOF is to be flushed before replies. Under appendfsync always, it
// is committed before replies in any case.
func WritesThrough(c *config.Config) bool {
	return c.SyncReplicas > 0 || c.AppendFsync != persistence.Always.String()
}

// openAOF opens the AOF that was loaded, or a new one if found is nil. The default AOF must not stop a
// server that could decide calls, so if the disk does not take it, the result is an AOF that is failing.
func (s *Store) openAOF(c *config.Config, found *persistence.Loaded) (aof *persistence.Log, err error) {
	if found != nil {
		s.includedAOF.Store(aofFolder(c))
	}
	makeWay := func() (err error) {
		if !s.includesAOF(c) {
			err = s.setAOFAside(c)
		}
		if err == nil {
			s.includedAOF.Store(aofFolder(c))
		}
		return err
	}
	if err = makeWay(); err == nil {
		aof, err = persistence.OpenLog(logPlace(c, s), LogSettings(c), found, s.Clock.Now())
	}
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return nil, errDirInUse(c.Dir)
	case err != nil && c.HasDefaultAOF && s.IsLoading():
		s.warnOfFailingAOF(err)
		aof = persistence.FailingLog(logPlace(c, s), LogSettings(c), err, makeWay, s.Clock.Now())
	case err != nil:
		return nil, err
	}
	aof.WriteThroughWhen(func() bool { return WritesThrough(s.Config()) })
	if c.ClusterEnabled {
		aof.RecordRevisions(s.Stream.Revision)
	} else if s.alone.Load() != nil {
		aof.RecordRevisionsAlone(s.revision, s.revisionOfWrite)
	}
	if s.RecordsOffset() {
		aof.RecordOffset(s.Stream.Offset())
	}
	return aof, nil
}

func (s *Store) warnOfFailingAOF(cause error) {
	s.Log.Warning("WARNING: the AOF cannot be written: %v. The server decides calls, refuses assignments, and keeps trying. "+
		`Repair the directory, or name another with --dir. If nothing needs to be saved, use --save ""`, cause)
}

func (s *Store) logHeader() persistence.RDBHeader {
	return persistence.RDBHeader{ClockNanos: s.Clock.Now(), Version: serverid.RedisVersion, AOFBase: true}
}

// KeepLog does the log's timed work, and keeps the files within their bounds, until the loops have ended.
func (s *Store) KeepLog() {
	var trouble error
	var sizes gauge
	resting := everyTick
	for s.StandBy(everyTick, resting) {
		resting = clock.RestMost
		if aof := s.aof.Load(); aof != nil {
			resting = everyLook
			aof.Tick(s.Clock.Now())
			trouble = s.tellOfTrouble(trouble, aof.Err())
		}
		s.keepWithinBounds(&sizes)
	}
}

// tellOfTrouble logs, in Redis's words, when writing starts to fail and when it works again.
func (s *Store) tellOfTrouble(before, now error) error {
	switch {
	case before == nil && now != nil:
		s.Log.Warning("Error writing to the AOF file: %v", now)
	case before != nil && now == nil:
		s.Log.Warning("AOF write error looks solved, the server can write again.")
	}
	return now
}

// RewriteLog makes a new base for the log while the loops keep working. It returns at once.
func (s *Store) RewriteLog(aof *persistence.Log) error {
	rewrite, err := aof.Rewrite(s.logHeader())
	if err != nil {
		return err
	}
	s.Log.Notice("Background append only file rewriting started by pid %d", os.Getpid()) // Redis names its child process here
	s.rewriting.begin(s.Clock.Uptime())
	s.rewrites.Go(func() {
		defer func() { s.rewriting.end(s.Clock.Uptime()) }()
		if err := s.writeBase(aof, rewrite, s.BetweenPasses); err != nil {
			s.Log.Warning("Background AOF rewrite terminated with error: %v", err)
			return
		}
		s.Log.Notice("Background AOF rewrite finished successfully")
	})
	return nil
}

// writeBase writes a new base while the loops keep working. Then it puts the base in place, or discards it after an error.
func (s *Store) writeBase(aof *persistence.Log, rewrite *persistence.Rewrite, use UsePiece) error {
	base := s.newBaseWriter(aof, rewrite)
	if err := s.writeKeys(base, use); err != nil {
		return err
	}
	return rewrite.Finish(base.pausesUntil(time.Now().Add(maxRemoval)))
}

// writeKeys writes all that a base has. After an error, the rewrite is over.
func (s *Store) writeKeys(base *baseWriter, use UsePiece) error {
	base.rewrite.WriteOrigin(s.Stream.Origin())
	base.rewrite.WriteScripts(s.Scripts.Texts())
	err := s.Shards.WriteBase(base, use, base.piecesAtOnce)
	if err != nil {
		base.rewrite.Abort(err)
	}
	return err
}

// rewriteTimes records how long rewrites take.
type rewriteTimes struct {
	mu      sync.Mutex
	began   time.Duration // the server's uptime
	running bool
	count   int
	took    time.Duration // duration of the last one
}

func (r *rewriteTimes) begin(uptime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began, r.running = uptime, true
}

func (r *rewriteTimes) end(uptime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.took, r.running = uptime-r.began, false
	r.count++
}

// ApplyAppendOnly turns the log on or off for CONFIG SET, or moves it to another dir. The work continues after the reply,
// because a loop must not wait for the others in the middle of a command.
func (s *Store) ApplyAppendOnly(next *config.Config) error {
	aof := s.aof.Load()
	switch {
	case s.loading.active.Load() && (next.AppendOnly || s.Config().AppendOnly):
		return errors.New("not while data is being loaded")
	case next.AppendOnly && (aof == nil || aof.Folder() != aofFolder(next)):
		s.logCloses.Wait() // the previous log has locked the folder
		opened, err := s.openAOF(next, nil)
		if err != nil {
			s.Log.Warning("cannot open the append only file: %v", err)
			return errors.New("Unable to turn on AOF. Check server logs.")
		}
		s.AttachAOF(opened)
		s.aof.Store(opened) // the first rewrite is due at once, and reaches each loop after this message
	case !next.AppendOnly && aof != nil:
		s.aof.Store(nil)
		s.AttachAOF(nil)
	default:
		return nil
	}
	if aof != nil {
		s.logCloses.Go(func() {
			if err := aof.Close(); err != nil {
				s.Log.Warning("The AOF in %s is off, and lacks changes: %v. Only a snapshot or a new AOF can save them now.", aof.Folder(), err)
			}
		})
	}
	return nil
}

// HasCompleteAOF reports whether a start would find in the AOF all that has been written to it.
func (s *Store) HasCompleteAOF() bool {
	aof := s.aof.Load()
	return aof != nil && aof.Err() == nil && !aof.Stats().WaitingForBase
}

// LogBufferBytes returns how much memory changes take that wait to be written to the log.
func (s *Store) LogBufferBytes() int {
	if aof := s.aof.Load(); aof != nil {
		return aof.Stats().QueuedBytes
	}
	return 0
}
