package masterlink

import (
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/shard"
)

// replaceKeys swaps in the loaded keys. The AOF keeps the old ones, with their replication offset,
// until it has been rewritten. The caller has all shards.
func (f *Follower) replaceKeys(loaded *shard.Load, at revision.Revision) {
	if aof := f.AOF(); aof != nil {
		// Adopt tells the AOF that each database is emptied, and another goroutine may write that at once.
		// So the old files are ended first, and what Adopt has queued is dropped afterwards.
		aof.StartOver()
		defer aof.StartOver()
	}
	f.Shards.Adopt(loaded)
	if f.KeysReplaced != nil {
		f.KeysReplaced()
	}
	f.putBackNanos.Store(loaded.PutBackNanos)
	if f.Config().ClusterEnabled {
		f.Stream.SetRevision(at)
	}
}

// DropKeys frees the memory of all keys. The server first gives up its replication history, so that
// no master, replica, Sentinel, cluster leader or snapshot takes the empty keyspace for that history.
// Then endReads must return only when no client reads the keys any more.
func (f *Follower) DropKeys(k *Link, endReads func() error) error {
	if !f.InStep(k, func(int64) {
		f.keysDropped.Store(true)
		k.downSinceNs.Store(-1)
		f.Stream.Restart(replication.History{ID: serverid.NewID()})
		f.Stream.SetRevision(revision.Revision{})
		f.Play(false)
	}) {
		return ErrReplaced
	}
	f.CutReplicas()
	if err := endReads(); err != nil {
		return err
	}
	empty := f.Shards.NewLoad()
	defer empty.Discard() // afterwards it has the old keys
	if !f.InStep(k, func(int64) {
		if f.hasGuard() { // if the server is promoted now, it must not empty the other replicas
			f.adoptOrigin(nil, f.Files.NewOrigin())
		}
		f.replaceKeys(empty, revision.Revision{})
	}) {
		return ErrReplaced
	}
	f.Log.Warning("MASTER <-> REPLICA sync: Flushing old data, since the old and the new keys do not both fit in memory")
	return nil
}
