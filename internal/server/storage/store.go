package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// Options are what a store needs of a server.
type Options struct {
	Disk   vfs.FS
	Config func() *config.Config
	Log    *logging.Logger
	Clock  *clock.Clock
	Shards *shard.Set
	Stream *replication.Stream

	Scripts *scriptstore.Store

	// UsedBytes returns used_memory.
	UsedBytes func() int64
	// BetweenPasses runs encode while nothing else uses a shard. It fails once the loops have ended.
	BetweenPasses func(shard int, encode func()) error
	// AttachAOF has all shards write to aof from their next pass on; nil: to none. It does not wait.
	AttachAOF func(aof *persistence.Log)
	// StandBy waits for the first duration while the server has work, and for the second while it
	// rests. It returns false once the loops have ended.
	StandBy func(working, resting time.Duration) bool
	// Advanced, if set, is called for each piece of a file that is written while all calls wait.
	Advanced func()
	// Closing returns an error if the server is ending, with which a load is abandoned.
	Closing func() error
	// CheckRoom, if set, returns a process.FullError if a load must not take any more memory.
	CheckRoom func() error

	// IsReplica reports whether the server follows a master.
	IsReplica func() bool
	// FollowsInCluster reports whether it was a replica when it last heard of its cluster.
	FollowsInCluster func() bool
	// HasCopiesInCluster reports whether it then had a master or a replica.
	HasCopiesInCluster func() bool
	// RevisionOfFiles returns the revision of a cluster's node that has loaded files with another.
	RevisionOfFiles func(loaded revision.Revision, hasKeys bool) revision.Revision
	// SnapshotPlace returns what a snapshot that begins now records of the replication stream.
	SnapshotPlace func() persistence.StreamPlace
	// RecordsOffset reports whether the AOF has to record the replication offset.
	RecordsOffset func() bool
	// WatchRollback gets the replication offset in the files that a master has loaded.
	WatchRollback func(offset int64)
	// FilesLoaded, if set, is called when the files have set the clock. It gets the policies that came with a backup, or "".
	FilesLoaded func(policies string)
}

// A Store keeps the keyspace on disk, and loads it after a start.
type Store struct {
	Options
	Snapshots *Snapshots

	loading   loading
	aof       atomic.Pointer[persistence.Log] // nil: there is none
	abandoned atomic.Bool                     // see Abandon
	saved     atomic.Pointer[savedState]      // by the load, or by a snapshot without an AOF; nil: by neither
	rewrites  sync.WaitGroup
	rewriting rewriteTimes
	logCloses sync.WaitGroup // the closing of logs that were turned off

	diskUse atomic.Pointer[diskUse] // at KeepLog's last turn

	dirs       dirLocks
	releaseDir func() // see LockDir; nil: the server has none

	alone    atomic.Pointer[aloneRun] // nil in a cluster, and if the keys are from none
	diverged divergedFile
	followed followedFile
	policies policyCopy

	includedAOF atomic.Value // a folder, since CONFIG SET can change dir: see includesAOF
}

// New returns a store that has yet to load. It does not touch the disk.
func New(options Options) *Store {
	s := &Store{Options: options, dirs: dirLocks{held: make(map[string]*dirLock)}}
	s.Snapshots = &Snapshots{store: s, saved: time.Now(), took: -1}
	s.loading.active.Store(true)
	s.diskUse.Store(&diskUse{})
	return s
}

// AOF returns the append-only file, or nil if there is none.
func (s *Store) AOF() *persistence.Log { return s.aof.Load() }

// BeginLoading notes when the load begins. It must be called before any other goroutine uses s.
func (s *Store) BeginLoading() { s.loading.began = time.Now() }

// IsLoading reports whether the shards do not have their data yet.
func (s *Store) IsLoading() bool { return s.loading.active.Load() }

// HasReadFiles reports whether Load has all keys, although it may still be opening the AOF.
func (s *Store) HasReadFiles() bool { return s.loading.isRead.Load() }

// SetLoading sets what IsLoading reports.
func (s *Store) SetLoading(active bool) { s.loading.active.Store(active) }
