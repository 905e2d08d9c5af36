package server

import (
	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/identity"
	"github.com/cellserver/cellserver/server/internal/process"
	"github.com/cellserver/cellserver/shard"
)

// This file keeps a replica within its memory during a full resync. The size of the new keys is not
// known in advance, so the old ones stay until both sets no longer fit.

// makeRoomForResync is called whenever another piece of the master's keys has been loaded.
func (s *Server) makeRoomForResync(k *masterLink, loaded *shard.Load) error {
	c, loadedBytes := s.config(), loaded.UsedBytes()
	overMaxMemory := c.MaxMemoryBytes > 0 && s.usedMemory()+loadedBytes > c.MaxMemoryBytes
	switch {
	case loadedBytes == 0:
	case s.entryMemory() > 0 && (overMaxMemory || process.IsFull()):
		return s.dropKeys(k)
	case overMaxMemory && !c.ReplicaIgnoreMaxMemory && c.MaxMemoryPolicy != config.NoEviction:
		loaded.EvictTo(c.MaxMemoryBytes-s.usedMemory(), evictionOrder(c))
	}
	return nil
}

// replaceKeys swaps in the loaded keys. The AOF keeps the old ones, with their replication offset,
// until it has been rewritten. The caller has all shards.
func (s *Server) replaceKeys(loaded *shard.Load) {
	s.shards.Adopt(loaded)
	if aof := s.store.AOF(); aof != nil {
		aof.StartOver()
	}
}

// dropKeys frees the memory of all keys. The server first gives up its replication history, so that
// no master, replica, Sentinel, cluster leader or snapshot takes the empty keyspace for that history.
func (s *Server) dropKeys(k *masterLink) error {
	if !s.inStep(k, func(int64) {
		s.master.keysDropped.Store(true)
		k.downSinceNs.Store(-1)
		s.stream.Restart(replication.History{ID: identity.NewID()})
		s.play(k, false)
	}) {
		return errReplaced
	}
	s.cutReplicas()
	// After the first round no loop accepts a read. After the second, the shards have answered those
	// that were accepted before.
	for range 2 {
		if err := s.onEachShard((*loop).lookAround); err != nil {
			return err
		}
	}
	empty := s.shards.NewLoad()
	defer empty.Discard() // afterwards it has the old keys
	if !s.inStep(k, func(int64) { s.replaceKeys(empty) }) {
		return errReplaced
	}
	s.log.Warning("MASTER <-> REPLICA sync: Flushing old data, since the old and the new keys do not both fit in memory")
	return nil
}
