package testhook

import (
	"net"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/server/internal/clock"
)

// Hooks reach into one server.
type Hooks struct {
	// Clock is the store's clock. A test may start it anew before Serve.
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

// Of returns the hooks of a *server.Server. Package server sets it, and so cannot be imported here.
var Of func(server any) Hooks
