package server

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/identity"
)

// This file keeps the append-only file: Redis's AOF. Every engine reports its changes to its loop's batch. The loop that has
// used a shard hands the batch to the log when the policy requires it, and before a reply leaves, the log is as safe as the
// policy says: see loop.finish.

// everyTick is how often the log does its timed work.
const everyTick = 100 * time.Millisecond

// everyLook is how often it does so while all loops rest. There is nothing to write then, but the files may disappear.
const everyLook = 5 * time.Second

func logPlace(c *Config, s *Server) persistence.Place {
	return persistence.Place{FS: s.snapshots.disk, Dir: c.Dir, DirName: c.AppendDirname, FileName: c.AppendFilename}
}

func logSettings(c *Config) persistence.Settings {
	policy, err := persistence.ParsePolicy(c.AppendFsync)
	if err != nil {
		panic("server: the table of directives allows an invalid appendfsync: " + err.Error())
	}
	return persistence.Settings{
		Policy:            policy,
		Timestamps:        c.AOFTimestampEnabled,
		RewritePercentage: c.AutoAOFRewritePercentage,
		RewriteMinBytes:   c.AutoAOFRewriteMinSize,
	}
}

// writeThroughByDefault says whether the AOF is written before replies even without sync-replicas.
// docs/performance/persistence.md has the cost.
const writeThroughByDefault = true

// writesThrough reports whether flushAOF has work to do. Under appendfsync always, commit writes
// before replies in any case.
func (s *Server) writesThrough() bool {
	c := s.config()
	return c.SyncReplicas > 0 || writeThroughByDefault && c.AppendFsync != persistence.Always.String()
}

// openAOF opens the AOF that was loaded, or a new one if found is nil.
func (s *Server) openAOF(c *Config, found *persistence.Loaded) (*persistence.Log, error) {
	aof, err := persistence.OpenLog(logPlace(c, s), logSettings(c), found, s.clock.Now())
	if err != nil {
		return nil, err
	}
	aof.WriteThroughWhen(s.writesThrough)
	if s.guardsReplicas() {
		aof.RecordOffset(s.stream.Offset())
	}
	s.tellOfUnlisted(aof)
	return aof, nil
}

// flushAOF makes the changes so far outlive the process, if the AOF is in write-through mode. That
// includes those of other loops and of a former master, on which a reply may rest too.
func (s *Server) flushAOF() {
	if s.aof.Load() != nil && s.writesThrough() {
		s.writeAOF()
	}
}

// writeAOF is flushAOF for changes outside a batch, which no commit writes under appendfsync always.
func (s *Server) writeAOF() {
	aof := s.aof.Load()
	if aof == nil {
		return
	}
	if s.guardsReplicas() {
		aof.RecordOffset(s.stream.Offset())
	}
	aof.Flush()
}

// commitAOF makes the changes so far as safe as those that a client has a reply for.
func (s *Server) commitAOF() error {
	s.flushAOF()
	if aof := s.aof.Load(); aof != nil {
		if err := aof.Commit(aof.Position()); err != nil {
			return argv.ReplyError(persistence.Misconfigured(err))
		}
	}
	return nil
}

func (s *Server) logHeader() persistence.RDBHeader {
	return persistence.RDBHeader{ClockNanos: s.clock.Now(), Version: identity.RedisVersion, AOFBase: true}
}

// logPosition returns how much the log has received; 0 if there is no log.
func (s *Server) logPosition() uint64 {
	if aof := s.aof.Load(); aof != nil {
		return aof.Position()
	}
	return 0
}

// commit makes the batch's changes as safe as the log's policy says. If that fails, the clients must not be told otherwise, so
// they get no reply: their connections are closed. A batch that changed nothing is answered in any case.
func (l *loop) commit(b *batch) {
	l.server.flushAOF()
	aof := l.server.aof.Load()
	if aof == nil || b.position.Log == 0 {
		return
	}
	if err := aof.Commit(b.position.Log); err != nil {
		for i := range b.entries {
			l.close(b.entries[i].conn)
		}
		l.lookAtDisk()
	}
}

// lookAtDisk checks whether changes must be refused because they could not be saved.
func (l *loop) lookAtDisk() { l.misconfigured = l.server.diskTrouble() }

// diskTrouble returns why changes must be refused, as the reply to them, or nil.
func (s *Server) diskTrouble() error {
	if s.isBehindReplica() {
		return errBehindReplica
	}
	if aof := s.aof.Load(); aof != nil && s.config().AppendFsync == persistence.Always.String() {
		if err := aof.Err(); err != nil {
			return argv.ReplyError(persistence.Misconfigured(err))
		}
	}
	if s.snapshots.failed.Load() && s.config().StopWritesOnBGSaveError && len(s.config().Save) > 0 {
		return errSnapshotBroken
	}
	return nil
}

const errSnapshotBroken = argv.ReplyError("MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
	"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes if RDB snapshotting fails " +
	"(stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.")

// keepLog does the log's timed work until the loops have ended.
func (s *Server) keepLog() {
	var trouble error
	resting := everyTick
	for s.standBy(everyTick, resting) {
		aof := s.aof.Load()
		if aof == nil {
			resting = clock.RestMost
			continue
		}
		resting = everyLook
		now := s.clock.Now()
		aof.Tick(now)
		trouble = s.tellOfTrouble(trouble, aof.Err())
		if aof.RewriteDue(now) {
			if err := s.rewriteLog(aof); err != nil {
				s.log.Warning("Background append only file rewriting failed: %v", err)
			}
		}
	}
}

// tellOfTrouble logs, in Redis's words, when writing starts to fail and when it works again.
func (s *Server) tellOfTrouble(before, now error) error {
	switch {
	case before == nil && now != nil:
		s.log.Warning("Error writing to the AOF file: %v", now)
	case before != nil && now == nil:
		s.log.Warning("AOF write error looks solved, the server can write again.")
	}
	return now
}

// rewriteLog makes a new base for the log while the loops keep working. It returns at once.
func (s *Server) rewriteLog(aof *persistence.Log) error {
	rewrite, err := aof.Rewrite(s.logHeader())
	if err != nil {
		return err
	}
	s.log.Notice("Background append only file rewriting started by pid %d", os.Getpid()) // Redis names its child process here
	s.rewriting.begin(s.clock.Uptime())
	s.rewrites.Go(func() {
		defer func() { s.rewriting.end(s.clock.Uptime()) }()
		if err := s.writeBase(rewrite, s.betweenPasses); err != nil {
			s.log.Warning("Background AOF rewrite terminated with error: %v", err)
			return
		}
		s.log.Notice("Background AOF rewrite finished successfully")
	})
	return nil
}

// writeBase writes a new base while the loops keep working. Then it puts the base in place, or discards it after an error.
func (s *Server) writeBase(rewrite *persistence.Rewrite, use usePiece) error {
	if err := s.shards.WritePieces(rewrite, use); err != nil {
		rewrite.Abort(err)
		return err
	}
	return rewrite.Finish()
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

// applyAppendOnly turns the log on or off for CONFIG SET. The work continues after the reply, because a loop must not wait for
// the others in the middle of a command.
func (s *Server) applyAppendOnly(next *Config) error {
	aof := s.aof.Load()
	switch {
	case s.loading.active.Load():
		return errors.New("not while data is being loaded")
	case next.AppendOnly && aof == nil:
		s.logCloses.Wait() // the previous log has locked the folder
		opened, err := s.openAOF(next, nil)
		if err != nil {
			s.log.Warning("cannot open the append only file: %v", err)
			return errors.New("Unable to turn on AOF. Check server logs.")
		}
		s.tellOnShard(func(l *loop) { l.shard.KeepIn(opened) })
		s.aof.Store(opened) // the first rewrite is due at once, and reaches each loop after this message
	case !next.AppendOnly && aof != nil:
		s.aof.Store(nil)
		s.tellOnShard(func(l *loop) { l.shard.KeepIn(nil) })
		s.logCloses.Go(func() { _ = aof.Close() }) // its contents are no longer wanted
	}
	return nil
}

// tellOfUnlisted warns that a new log's folder contains files of another log, whose manifest may have been lost.
func (s *Server) tellOfUnlisted(aof *persistence.Log) {
	if names := aof.Unlisted(); len(names) > 0 {
		s.log.Warning("The folder %s contains log files that no manifest lists: %s. They are neither loaded nor changed. If the manifest was lost, stop the server, restore the manifest and start again.",
			s.config().AppendDirname, strings.Join(names, ", "))
	}
}

// closeLog writes what is left, once the loops have ended.
func (s *Server) closeLog() error {
	s.rewrites.Wait()
	s.logCloses.Wait()
	aof := s.aof.Load()
	if aof == nil {
		return nil
	}
	s.shards.HandOverRest()
	if s.member == nil {
		aof.RecordOffset(s.stream.Offset()) // the next start may be with sync-replicas
	}
	if aof.Stats().WaitingForBase { // a replica has got other keys a moment ago
		if rewrite, err := aof.Rewrite(s.logHeader()); err == nil {
			_ = s.writeBase(rewrite, s.askingForTime(directly)) // Close returns the error
		}
	}
	return aof.Close()
}
