package server

import (
	"context"

	"github.com/cellserver/cellserver/cluster"
)

// beforeResync keeps a full resync in a cluster from silently destroying changes that only this node has.
func (s *Server) beforeResync(ctx context.Context, isFull bool) error {
	if s.member == nil {
		return nil
	}
	if !isFull { // nothing is lost, so the stream need not wait for the master's forks
		s.keepers.Go(func() { _, _ = s.member.CompareWithMaster(ctx) })
		return nil
	}
	loss, err := s.member.CompareWithMaster(ctx)
	switch loss {
	case cluster.LosesTail:
		s.log.Warning("This node discards its last changes, which had not reached the replica that took over")
	case cluster.LosesHistory:
		return s.store.SetKeysAside()
	}
	return err
}
