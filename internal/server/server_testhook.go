package server

import (
	"net"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/clock"
)

// TestHooks let the tests of other packages do the few things to a server that no client can, such as
// stopping its time. The product calls none of them.
//
// Add a hook only for what no command, route or file can do or show without a long wait.
type TestHooks struct {
	// Clock is the store's clock. A test may restart it before Serve.
	Clock *clock.Clock
	// SetTime moves the time of decisions forward. That time never goes back, so it stands still
	// while Clock is behind it.
	SetTime func(at time.Time)
	// View returns the map that calls go by. CLUSTER NODES may be ahead of it.
	View func() *cluster.View
	// ChangeMap changes the cluster's map, as the leader would.
	ChangeMap func(*cluster.Change) error
	// CompareDigests compares the policies with those of the other servers at once.
	CompareDigests func()
	// Accept serves a connection as one of the console's, whatever address it shows.
	Accept func(net.Conn)
}

// TestHooks returns the server's hooks for tests.
func (s *Server) TestHooks() TestHooks {
	return TestHooks{
		Clock: &s.clock,
		SetTime: func(at time.Time) {
			s.shards.ExclusivelyAll(waitForShard, func() { s.shards.Advance(at.UnixNano()) })
		},
		View:           s.view.Load,
		ChangeMap:      func(c *cluster.Change) error { return s.member.Change(c) },
		CompareDigests: func() { s.exchangeProfiles(s.health.Profile()) },
		Accept:         s.acceptInProcess,
	}
}
