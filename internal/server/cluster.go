package server

import (
	"context"
	"math"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/server/clustercmd"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/nodelist"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/sys/longlock"
)

// clustering is the server's part as a node. Without cluster-enabled there is neither member nor view.
type clustering struct {
	member  *consensus.Member
	node    *clustercmd.Node             // the server as the CLUSTER commands see it
	listed  *nodelist.List               // nil without cluster-nodes
	view    atomic.Pointer[cluster.View] // what the loops go by. It changes within a step over all shards
	viewing longlock.Mutex               // held to change it
	learned chan struct{}                // there is another map
	held    atomic.Pointer[heldSlots]    // slots that are being handed over
	reserve busReserve                   // connections beyond maxclients
}

// mayDecide reports whether this node of a cluster may answer for its slots now.
func (s *Server) mayDecide() bool { return s.decidesFor() > 0 }

// decidesFor returns for how long it may, if nothing changes. While the node yields, its clients wait instead of being refused.
func (s *Server) decidesFor() time.Duration {
	if s.status().Role.IsPaused() || !s.needsLease() {
		return math.MaxInt64
	}
	return s.member.LeaseLeft()
}

func (s *Server) needsLease() bool { return s.config().ClusterLease != "loose" }

// followsInCluster reports whether the server was a replica when it last heard of its cluster.
func (s *Server) followsInCluster() bool {
	view := s.view.Load()
	return view != nil && view.Self != nil && !view.Self.IsMaster()
}

// hasCopiesInCluster reports whether the server then had a master or a replica.
func (s *Server) hasCopiesInCluster() bool {
	view := s.view.Load()
	return s.followsInCluster() || view != nil && view.Self != nil && len(view.Replicas(view.Self.ID)) > 0
}

// dialChecked connects to a node of this cluster and to no other server, or, if node is nil, to whichever
// server is at address.
func (s *Server) dialChecked(ctx context.Context, address string, node *cluster.Node, secured bool) (net.Conn, error) {
	if node == nil {
		return peer.DialServer(ctx, s.machine.network, s.config(), address, secured)
	}
	return s.member.Connect(ctx, node, func(at *cluster.Node) (net.Conn, error) {
		return peer.DialServer(ctx, s.machine.network, s.config(), net.JoinHostPort(at.Host, strconv.Itoa(at.PortFor(secured))), secured)
	})
}

// dialMaster connects to the master at address. In a cluster, only the node that the map names may answer.
func (s *Server) dialMaster(ctx context.Context, address string) (net.Conn, error) {
	var master *cluster.Node
	if view := s.view.Load(); view != nil {
		if view.Self == nil || view.Self.IsMaster() {
			return nil, masterlink.ErrReplaced
		}
		master = view.Node(view.Self.Master)
	}
	return s.dialChecked(ctx, address, master, s.config().TLSReplication)
}

func (s *Server) hasKeys() bool {
	return slices.ContainsFunc(s.stats.Shards, (*stats.Shard).HasKeys)
}
