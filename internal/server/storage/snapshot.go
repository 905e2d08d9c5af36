package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// everySave is how often the save points are checked.
const everySave = 100 * time.Millisecond

// saveRetry is how long after a failed snapshot a save point may start the next: Redis's CONFIG_BGSAVE_RETRY_DELAY.
const saveRetry = 5 * time.Second

// tryBytes is how much TryOut writes. A full disk may still take an empty file, or a few bytes.
const tryBytes = 4096

// ErrSaving is the reply to a request for a snapshot while one is being taken.
const ErrSaving = argv.ReplyError("ERR Background save already in progress")

// Snapshots takes snapshots of the keyspace and knows how the last one went. Redis forks to take one; here, each loop encodes a
// piece at a time between two passes, while calls continue. Each key is in the file as it was at some moment between the
// beginning and the end of the snapshot.
type Snapshots struct {
	store *Store

	mu           sync.Mutex
	running      bool
	began        time.Time                         // when the current snapshot began, or else the last one
	took         time.Duration                     // duration of the last one; negative: there was none
	saved        time.Time                         // when the last good one began, or else the server
	savedChanges uint64                            // number of changes to the keyspace at that time
	count        uint64                            // number of good ones
	found        persistence.Found                 // by the last load
	failed       atomic.Bool                       // whether the last one in the background failed; the loops read it
	savedOffset  atomic.Int64                      // of the stream in the last snapshot
	savingAtEnd  atomic.Int32                      // saveByPoints, saveAlways or saveNever
	revision     atomic.Pointer[revision.Revision] // of the last snapshot; nil: this process has taken none
}

// TryOut warns if the configuration asks for snapshots that can't be written. An operator who has just set up the server should
// learn it now, not when the first snapshot fails. So that counts as a failed snapshot, which is retried.
func (p *Snapshots) TryOut(c *config.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running || len(c.Save) == 0 {
		return
	}
	path := filepath.Join(c.Dir, c.DBFilename)
	file, err := vfs.NewReplacement(p.store.Disk, path) // which also removes what a crash has left of a snapshot
	if err == nil {
		_, err = file.Write(make([]byte, tryBytes))
		file.Abort()
	}
	if err == nil {
		return
	}
	p.failed.Store(true)
	p.began = time.Now()
	consequence := `Until that is repaired, the server cannot save when it is told to stop. If you need no snapshots, set save "".`
	if c.StopWritesOnBGSaveError {
		consequence = "Until that is repaired, changes are refused (stop-writes-on-bgsave-error)."
	} else if c.AppendOnly {
		consequence = "The server keeps trying."
	}
	p.store.Log.Warning("Snapshots can't be saved to %s, although 'save' asks for them: %v. %s", path, err, consequence)
}

// begin marks a snapshot as running, unless one already is.
func (p *Snapshots) begin() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		return ErrSaving
	}
	p.running, p.began = true, time.Now()
	return nil
}

// end records the result of the snapshot that began with begin.
func (p *Snapshots) end(changes uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.took = false, time.Since(p.began)
	if err == nil {
		p.failed.Store(false)
		p.saved, p.savedChanges = p.began, changes
		p.count++
	}
}

// Background starts a snapshot, which is taken while the loops keep working, and returns at once. changes is how many of the
// keyspace's changes the snapshot includes at least.
func (p *Snapshots) Background(changes uint64) error {
	if err := p.begin(); err != nil {
		return err
	}
	log := p.store.Log
	log.Notice("Background saving started by pid %d", os.Getpid()) // Redis names its child process here
	go func() {
		err := p.write(changes, p.store.BetweenPasses)
		for errors.Is(err, persistence.ErrSwapped) {
			err = p.write(changes, p.store.BetweenPasses)
		}
		if err != nil {
			p.failed.Store(true)
			log.Warning("Background saving error: %v", err)
		} else {
			log.Notice("Background saving terminated with success")
		}
		p.end(changes, err)
	}()
	return nil
}

// AtOnce takes a snapshot while nothing else uses the shards. As in Redis, a failure does not lead to changes being refused,
// because the client that asked for the snapshot gets the error.
func (p *Snapshots) AtOnce() error {
	if err := p.begin(); err != nil {
		return err
	}
	changes := p.store.Shards.ExactChanges()
	err := p.write(changes, p.store.askingForTime(directly))
	p.end(changes, err)
	return err
}

// A UsePiece calls encode for a piece of a shard when that is safe: see shard.Set.WritePieces.
type UsePiece = func(shard int, encode func()) error

// askingForTime wraps use so that it also tells systemd from time to time that the server is making progress.
func (s *Store) askingForTime(use UsePiece) UsePiece {
	told := time.Now()
	return func(shard int, encode func()) error {
		if time.Since(told) >= process.TellEvery {
			told = time.Now()
			process.TellSupervisor(s.Config(), s.Log, process.NeedsTime)
		}
		if s.Advanced != nil {
			s.Advanced()
		}
		return use(shard, encode)
	}
}

// directly encodes a piece while nothing else uses the shards.
func directly(_ int, encode func()) error {
	encode()
	return nil
}

// write takes a snapshot. It accesses the shards through use.
func (p *Snapshots) write(changes uint64, use UsePiece) error {
	config := p.store.Config()
	release, err := p.store.dirs.acquire(p.store.Disk, config.Dir)
	if err != nil {
		return err
	}
	defer release()
	header := persistence.RDBHeader{ClockNanos: p.store.Clock.Now(), Version: serverid.RedisVersion, AOF: p.store.markOfAOF(config)}
	var swaps, edits uint64
	var shadow *persistence.Shadow
	if err := use(0, func() {
		swaps = p.store.Shards.Swaps()
		shadow = p.store.Stream.Shadow()
		edits = shadow.Edits()
		header.Stream = p.store.SnapshotPlace() // read before the keys are, which may then include later changes
		header.Origin = p.store.Stream.Origin()
		header.Revision = p.store.revisionAt(changes)
		header.Stream.SkipsStrings = p.store.Config().LimitsOnly
	}); err != nil {
		return err
	}
	file, err := persistence.NewSnapshot(p.store.Disk, filepath.Join(config.Dir, config.DBFilename), header)
	if err != nil {
		return err
	}
	file.WriteScripts(p.store.Scripts.Texts())
	if err := p.store.Shards.WritePiecesSince(swaps, p.store.paced(file), use); err != nil {
		file.Abort()
		return err
	}
	if shadow.Edits() != edits {
		// The keys may include a Redis's INCR that a partial resync would bring again. An unknown ID
		// rules that out.
		file.ReplaceHistory(serverid.NewID())
	}
	p.store.removeReceipt(config)
	if err = file.Finish(); err == nil {
		p.store.writeReceipt(config, header.AOF)
		p.savedOffset.Store(header.Stream.Offset)
		p.revision.Store(&header.Revision)
		if !config.AppendOnly {
			p.store.noteSaved(config, changes)
		}
		p.store.Log.Notice("DB saved on disk")
	}
	return err
}

// ByPoints takes a snapshot whenever a save point calls for one.
func (p *Snapshots) ByPoints() {
	resting := everySave
	for p.store.StandBy(everySave, resting) {
		point, left := p.due(time.Now())
		resting = max(left, everySave)
		switch {
		case point == nil:
			continue
		case p.failed.Load():
			p.store.Log.Notice("The last snapshot failed. Saving...")
		default:
			p.store.Log.Notice("%d changes in %d seconds. Saving...", point.Changes, point.Seconds)
		}
		_ = p.Background(p.store.Shards.Changes()) // if one is already running, the next check decides again
	}
}

// due returns a save point that calls for a snapshot now, as all do after a failure. If there is none, it returns nil and how
// long none will be due without further changes.
func (p *Snapshots) due(now time.Time) (point *config.SavePoint, left time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		return nil, saveRetry
	}
	if rested := now.Sub(p.began); p.failed.Load() && rested < saveRetry {
		return nil, saveRetry - rested
	}
	if points := p.store.Config().Save; p.failed.Load() && len(points) > 0 {
		return &points[0], 0 // while writes are refused, no save point might ever be reached
	}
	changes := p.store.Shards.Changes() - p.savedChanges
	left = clock.RestMost
	for _, point := range p.store.Config().Save {
		if int64(changes) < point.Changes {
			continue
		}
		pointLeft := time.Duration(point.Seconds)*time.Second - now.Sub(p.saved)
		if pointLeft <= 0 {
			return &point, 0
		}
		left = min(left, pointLeft)
	}
	return nil, left
}

// AtEnd takes the last snapshot once the loops have ended, if there are save points, as in Redis, or as SHUTDOWN has decided.
func (p *Snapshots) AtEnd() error {
	wanted := len(p.store.Config().Save) > 0
	switch p.savingAtEnd.Load() {
	case saveAlways:
		wanted = true
	case saveNever:
		wanted = false
	}
	if !wanted {
		return nil
	}
	p.wait()
	// The next start sees that the files agree only if the snapshot names the closed AOF.
	if p.store.aof.Load() == nil && p.upToDate() {
		return nil
	}
	isOptional := p.store.HasCompleteAOF() && p.savingAtEnd.Load() == saveByPoints
	if isOptional {
		p.store.Log.Notice("Saving the final RDB snapshot before exiting.")
	}
	switch err := p.AtOnce(); {
	case err != nil && isOptional:
		p.store.Log.Warning("The last snapshot failed, but the AOF has everything: %v", err)
	case err != nil && p.store.AOF() == nil && p.store.NeedsNoSave():
		p.store.Log.Warning("The last snapshot failed, but there was nothing new to save: %v", err)
	case err != nil:
		return fmt.Errorf("the last snapshot failed: %w", err)
	}
	return nil
}

// upToDate reports whether the last snapshot includes all changes. The loops have ended.
func (p *Snapshots) upToDate() bool {
	if s := p.store; !s.IsReplica() && s.aof.Load() == nil && s.SnapshotPlace().Offset > p.savedOffset.Load() {
		return false // after a restart, the replicas would seem to be ahead
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count > 0 && !p.failed.Load() && p.savedChanges == p.store.Shards.ExactChanges()
}

// wait returns when no snapshot is running.
func (p *Snapshots) wait() {
	for p.isRunning() {
		time.Sleep(time.Millisecond)
	}
}

// loaded records what a load found, and that the changes it made are already saved.
func (p *Snapshots) loaded(found persistence.Found, changes uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found.Scripts = nil // the cache has them
	p.found, p.savedChanges = found, changes
}

func (p *Snapshots) isRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running
}

// What SHUTDOWN has decided about the last snapshot.
const (
	saveByPoints int32 = iota
	saveAlways
	saveNever
)

// SaveAtEnd overrides the save points for the last snapshot.
func (p *Snapshots) SaveAtEnd(save bool) {
	if save {
		p.savingAtEnd.Store(saveAlways)
	} else {
		p.savingAtEnd.Store(saveNever)
	}
}
