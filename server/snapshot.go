package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/vfs"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/identity"
	"github.com/cellserver/cellserver/server/internal/process"
)

// everySave is how often the save points are checked.
const everySave = 100 * time.Millisecond

// saveRetry is how long after a failed snapshot a save point may start the next: Redis's CONFIG_BGSAVE_RETRY_DELAY.
const saveRetry = 5 * time.Second

const errSaving = argv.ReplyError("ERR Background save already in progress")

func newSnapshots(s *Server) *snapshots {
	return &snapshots{server: s, disk: vfs.OS{}, saved: time.Now(), took: -1}
}

// tryOut warns if the configuration asks for snapshots that can't be written. An operator who has just set up the server should
// learn it now, not when the first snapshot fails.
func (p *snapshots) tryOut(c *Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running || len(c.Save) == 0 {
		return
	}
	path := filepath.Join(c.Dir, c.DBFilename)
	file, err := vfs.NewReplacement(p.disk, path+".try") // a name of its own: another server in the same folder may be saving
	if err == nil {
		file.Abort()
		return
	}
	consequence := "Data that is not saved is lost when the server ends."
	if c.StopWritesOnBGSaveError {
		consequence = "After the first failure, changes will be refused (stop-writes-on-bgsave-error)."
	}
	p.server.log.Warning("Snapshots can't be saved to %s, although 'save' asks for them: %v. %s", path, err, consequence)
}

// begin marks a snapshot as running, unless one already is.
func (p *snapshots) begin() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		return errSaving
	}
	p.running, p.began = true, time.Now()
	return nil
}

// end records the result of the snapshot that began with begin.
func (p *snapshots) end(changes uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.took = false, time.Since(p.began)
	if err == nil {
		p.failed.Store(false)
		p.saved, p.savedChanges = p.began, changes
		p.count++
	}
}

// background starts a snapshot, which is taken while the loops keep working, and returns at once. changes is how many of the
// keyspace's changes the snapshot includes at least.
func (p *snapshots) background(changes uint64) error {
	if err := p.begin(); err != nil {
		return err
	}
	log := p.server.log
	log.Notice("Background saving started by pid %d", os.Getpid()) // Redis names its child process here
	go func() {
		err := p.write(p.server.betweenPasses)
		for errors.Is(err, persistence.ErrSwapped) {
			err = p.write(p.server.betweenPasses)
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

// atOnce takes a snapshot while nothing else uses the shards. As in Redis, a failure does not lead to changes being refused,
// because the client that asked for the snapshot gets the error.
func (p *snapshots) atOnce() error {
	if err := p.begin(); err != nil {
		return err
	}
	changes := p.server.shards.ExactChanges()
	err := p.write(p.server.askingForTime(directly))
	p.end(changes, err)
	return err
}

// A usePiece calls encode for a piece of a shard when that is safe: see shard.Set.WritePieces.
type usePiece = func(shard int, encode func()) error

// askingForTime wraps use so that it also tells systemd from time to time that the server is making progress.
func (s *Server) askingForTime(use usePiece) usePiece {
	told := time.Now()
	return func(shard int, encode func()) error {
		if time.Since(told) >= process.TellEvery {
			told = time.Now()
			process.TellSupervisor(s.config(), s.log, process.NeedsTime)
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
func (p *snapshots) write(use usePiece) error {
	config := p.server.config()
	header := persistence.RDBHeader{ClockNanos: p.server.clock.Now(), Version: identity.RedisVersion}
	var swaps uint64
	if err := use(0, func() {
		swaps = p.server.shards.Swaps()
		header.Stream = p.server.snapshotPlace() // read before the keys are, which may then include later changes
	}); err != nil {
		return err
	}
	file, err := persistence.NewSnapshot(p.disk, filepath.Join(config.Dir, config.DBFilename), header)
	if err != nil {
		return err
	}
	if err := p.server.shards.WritePiecesSince(swaps, file, use); err != nil {
		file.Abort()
		return err
	}
	if err = file.Finish(); err == nil {
		p.server.replicas.savedOffset.Store(header.Stream.Offset)
		p.server.log.Notice("DB saved on disk")
	}
	return err
}

// betweenPasses asks a shard's loop to encode a piece before its next pass, and waits for that.
func (s *Server) betweenPasses(shard int, encode func()) error {
	encoded := make(chan struct{})
	s.loops[shard].post(&envelope{OnShard: true, Deliver: func(l *loop) {
		l.shard.Engine().Advance(l.now)
		encode()
		close(encoded)
	}})
	select {
	case <-encoded:
		return nil
	case <-s.stopped:
		return ErrServerClosed
	}
}

// byPoints takes a snapshot whenever a save point calls for one.
func (p *snapshots) byPoints() {
	resting := everySave
	for p.server.standBy(everySave, resting) {
		point, left := p.due(time.Now())
		resting = max(left, everySave)
		if point != nil {
			p.server.log.Notice("%d changes in %d seconds. Saving...", point.Changes, point.Seconds)
			_ = p.background(p.server.shards.Changes()) // if one is already running, the next check decides again
		}
	}
}

// due returns a save point that calls for a snapshot now. If there is none, it returns nil and how long none will be due
// without further changes.
func (p *snapshots) due(now time.Time) (point *config.SavePoint, left time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		return nil, saveRetry
	}
	if rested := now.Sub(p.began); p.failed.Load() && rested < saveRetry {
		return nil, saveRetry - rested
	}
	changes := p.server.shards.Changes() - p.savedChanges
	left = clock.RestMost
	for _, point := range p.server.config().Save {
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

// atEnd takes the last snapshot once the loops have ended, if there are save points, as in Redis, or as SHUTDOWN has decided.
func (p *snapshots) atEnd() error {
	wanted := len(p.server.config().Save) > 0
	switch p.server.savingAtEnd.Load() {
	case saveAlways:
		wanted = true
	case saveNever:
		wanted = false
	}
	if !wanted {
		return nil
	}
	p.wait()
	if p.upToDate() {
		return nil
	}
	if err := p.atOnce(); err != nil {
		return fmt.Errorf("the last snapshot failed: %w", err)
	}
	return nil
}

// upToDate reports whether the last snapshot includes all changes. The loops have ended.
func (p *snapshots) upToDate() bool {
	if s := p.server; !s.isReplica() && s.aof.Load() == nil && s.snapshotPlace().Offset > s.replicas.savedOffset.Load() {
		return false // after a restart, the replicas would seem to be ahead
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count > 0 && !p.failed.Load() && p.savedChanges == p.server.shards.ExactChanges()
}

// wait returns when no snapshot is running.
func (p *snapshots) wait() {
	for p.isRunning() {
		time.Sleep(time.Millisecond)
	}
}

// loaded records what a load found, and that the changes it made are already saved.
func (p *snapshots) loaded(found persistence.Found, changes uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.found, p.savedChanges = found, changes
}

func (p *snapshots) isRunning() bool {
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
