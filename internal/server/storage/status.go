package storage

import (
	"time"

	"github.com/cellserver/cellserver/persistence"
)

// A Status is how a store does at one moment, for INFO and metrics.
type Status struct {
	Loading   LoadingStatus
	Snapshots SnapshotStatus
	AOF       AOFStatus
	Room      RoomStatus
}

// A LoadingStatus says how far the load after a start has got.
type LoadingStatus struct {
	Active      bool
	Began       time.Time
	Done, Total int64 // bytes of the files
}

// A SnapshotStatus describes the current snapshot and the earlier ones.
type SnapshotStatus struct {
	Running       bool
	Failed        bool              // the last one in the background
	Began         time.Time         // the current one, or else the last
	Took          time.Duration     // the last one; negative: there was none
	Saved         time.Time         // when the last good one began, or else the server
	SavedChanges  uint64            // number of changes to the keyspace and the scripts at that time
	ScriptChanges uint64            // until now
	Count         uint64            // of good ones
	Found         persistence.Found // by the load
}

// An AOFStatus describes the AOF. Only the times of rewrites have a meaning unless Enabled is set.
type AOFStatus struct {
	Enabled    bool
	Stats      persistence.Stats
	Err        error // of the last write
	RewriteDue bool

	LastRewriteSeconds, CurrentRewriteSeconds int64 // -1: there is none
}

// Status returns how the store does. It waits for no loop.
func (s *Store) Status() (status Status) {
	status.Loading, status.Snapshots, status.Room = s.LoadingStatus(), s.Snapshots.Status(), s.diskUse.Load().room()
	a := &status.AOF
	a.LastRewriteSeconds, a.CurrentRewriteSeconds = s.rewriting.seconds(s.Clock.Uptime())
	if aof := s.aof.Load(); aof != nil {
		a.Enabled, a.Stats, a.Err = true, aof.Stats(), aof.Err()
		a.RewriteDue = aof.RewriteDue(s.Clock.Now())
	}
	return status
}

// LoadingStatus returns that part of Status. It takes no lock, so a slow disk cannot delay it.
func (s *Store) LoadingStatus() LoadingStatus {
	l := &s.loading
	return LoadingStatus{l.active.Load(), l.began, l.done.Load(), l.total.Load()}
}

// Status returns how the snapshots do.
func (p *Snapshots) Status() SnapshotStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	return SnapshotStatus{
		Running: p.running, Failed: p.failed.Load(), Began: p.began, Took: p.took,
		Saved: p.saved, SavedChanges: p.savedChanges, Count: p.count, Found: p.found,
		ScriptChanges: p.store.Shards.OtherChanges(),
	}
}

// seconds returns how long the last rewrite took and how long the current one has been running; -1 stands for none.
func (r *rewriteTimes) seconds(uptime time.Duration) (last, current int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, current = -1, -1
	if r.count > 0 {
		last = int64(r.took.Seconds())
	}
	if r.running {
		current = int64((uptime - r.began).Seconds())
	}
	return last, current
}
