package server

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/shard"
)

// This file keeps a replica within its memory during a full resync. The size of the new keys is not
// known in advance, so the old ones stay until both sets no longer fit.

// makeRoomForResync is called whenever another piece of the master's keys has been loaded.
func (s *Server) makeRoomForResync(k *masterlink.Link, loaded *shard.Load) error {
	c, loadedBytes := s.config(), loaded.UsedBytes()
	overMaxMemory := c.MaxMemoryBytes > 0 && s.maxmemory.UsedBytes()+loadedBytes > c.MaxMemoryBytes
	switch {
	case loadedBytes == 0:
	case s.maxmemory.EntryBytes() > 0 && (overMaxMemory || process.IsFull(s.bounds.Load().Limit)):
		return s.follower.DropKeys(k, s.awaitLookAround)
	case overMaxMemory:
		s.maxmemory.TrimLoad(loaded)
	}
	if err := s.checkRoom(); err != nil {
		if s.maxmemory.EntryBytes() > 0 {
			return s.follower.DropKeys(k, s.awaitLookAround)
		}
		return fmt.Errorf("%w. Give this replica at least its master's memory", err)
	}
	return nil
}
