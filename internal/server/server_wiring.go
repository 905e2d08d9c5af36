package server

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/clustercmd"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/server/metrics"
	"github.com/cellserver/cellserver/internal/server/migrate"
	"github.com/cellserver/cellserver/internal/server/nodelist"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/server/web"
	"github.com/cellserver/cellserver/persistence"
)

// This file makes the parts of a server that other packages implement, and gives each what it
// declares that it needs.

func (s *Server) makeStore() *storage.Store {
	return storage.New(storage.Options{
		Disk:   s.boundDisk(),
		Config: s.config,
		Log:    s.log,
		Clock:  &s.clock,
		Shards: s.shards,
		Stream: s.stream,

		Scripts: &scriptstore.Store{Cache: s.scripts, Record: s.recordScript, Warn: s.log.Warning},

		UsedBytes:     func() int64 { return s.maxmemory.UsedBytes() },
		BetweenPasses: s.betweenPasses,
		AttachAOF:     func(aof *persistence.Log) { s.tellOnShard(func(l *loop) { l.shard.KeepIn(aof) }) },
		StandBy:       s.standBy,
		Advanced:      s.progress.Excuse,
		CheckRoom:     s.checkRoom,
		Closing: func() error {
			if s.isDraining() {
				return ErrServerClosed
			}
			return nil
		},

		IsReplica:          s.isReplica,
		FollowsInCluster:   s.followsInCluster,
		HasCopiesInCluster: s.hasCopiesInCluster,
		SnapshotPlace:      s.snapshotPlace,
		RecordsOffset:      s.recordsOffset,
		WatchRollback:      s.replicas.guard.watch,
		FilesLoaded:        func(policies string) { s.policies.Begin(policies) },
		RevisionOfFiles: func(loaded revision.Revision, hasKeys bool) revision.Revision {
			return s.member.RevisionOfFiles(loaded, hasKeys)
		},
	})
}

func (s *Server) governorOptions() maxmemory.Options {
	return maxmemory.Options{
		Config:     s.config,
		Clock:      &s.clock,
		Log:        s.log,
		Partitions: s.partitions,
		Scripts:    s.scripts,

		ClientBytes: s.clientMemory,
		LongLimits:  func() (int, int) { return s.policies.LongLimits() },
		IsReplica:   s.isReplica,
		KeepsDead:   s.keepsDead,
		Evicted:     func(spent time.Duration) { s.noteEvent(observe.EventEvictionCycle, spent) },
		Changes:     s.shards.Changes,
		OnEachShard: func(do func(p *partition.Partition)) { s.tellOnShard(func(l *loop) { do(l.shard) }) },
	}
}

func (s *Server) makeFollower() *masterlink.Follower {
	return masterlink.New(masterlink.Options{
		Config: s.config,
		Log:    s.log,
		Clock:  &s.clock,
		Shards: s.shards,
		Stream: s.stream,
		Drift:  &s.policies.Drift,

		Scripts: s.store.Scripts,
		Files:   s.store,

		Dial:        s.dialWatchedMaster,
		LookUp:      s.machine.network.LookUp,
		InStep:      s.inStep,
		Play:        s.connectStream,
		CutReplicas: s.cutReplicas,
		Relayed: func(k *masterlink.Link, bytes int) {
			if bytes > 0 {
				s.wakeFeeders()
			}
			for s.congested() && !k.Ended() {
				time.Sleep(time.Millisecond) // the master's messages come faster than the loops can deliver them
			}
		},
		Publish: func(channel, payload []byte, sharded bool) {
			if sharded {
				s.publish(shardChannel, channel, payload)
			} else {
				s.publish(plainChannel, channel, payload)
			}
		},
		MakeRoom: s.makeRoomForResync,
		AOF:      s.store.AOF,
		WriteAOF: s.writeReplicatedAOF,

		BeforeResync:  s.beforeResync,
		AdoptPolicies: s.policies.Adopt,
		KeysReplaced:  s.store.KeysReplaced,
		SetClockBack:  s.setClockBack,
	})
}

func (s *Server) makeMigrator() *migrate.Migrator {
	return migrate.New(migrate.Options{
		Shards:  s.shards,
		View:    s.view.Load,
		OnShard: s.onShard,
		Dial: func(ctx context.Context, address string, node *cluster.Node) (net.Conn, error) {
			return s.dialChecked(ctx, address, node, s.config().TLSCluster)
		},
		CommitAOF: s.commitAOF,
	})
}

func (s *Server) makeNode() *clustercmd.Node {
	return &clustercmd.Node{
		Member:    s.member,
		Shards:    s.shards,
		Stream:    s.stream,
		Network:   s.machine.network,
		ShownView: s.shownView,
		LinkState: func() (isReplica, linkIsUp bool) {
			link := s.status().link
			return link != nil, link != nil && link.IsUp()
		},
		ShowMap:             s.showMap,
		CatchUp:             s.follower.CatchUp,
		CheckOtherDatabases: s.checkOtherDatabases,
		Flush: func() {
			s.shards.ExclusivelyAll(waitForShard, func() {
				s.flushAll()
				s.shards.HandOver(s.clock.Now())
			})
		},
	}
}

func (s *Server) makeNodeList() (*nodelist.List, error) {
	return nodelist.New(nodelist.Options{
		Config:  s.config,
		Log:     s.log,
		Member:  s.member,
		Network: s.machine.network,

		IsLoading: s.store.IsLoading,
		IsEnding:  s.endsSoon,
		HasKeys:   s.hasKeys,
		IsInService: func() bool {
			link := s.status().link
			return s.mayDecide() && s.stall() == "" && (link == nil && !s.isToFollow() || link != nil && link.IsUp())
		},
		ShowMap:  s.showMap,
		HandOver: s.handOverInCluster,
	}, new(selfInCluster(s.config())))
}

// openWeb begins to serve the metrics port.
func (s *Server) openWeb() *web.Port {
	return web.Open(web.Options{
		Listeners:  s.sockets.WrapAccepted(s.listeners.Metrics),
		Log:        s.log,
		Config:     s.config,
		ACL:        s.acl,
		Metrics:    metrics.Handler(s.report(), s.reportState, s.log),
		Stats:      &s.stats,
		UsedMemory: s.maxmemory.UsedBytes,
		Obstacles:  s.obstacles,
		Problems:   s.health.Summaries,
		Nodes: func() (text string, inCluster bool) {
			if s.member == nil {
				return "", false
			}
			var nodes strings.Builder
			s.shownView().AppendNodes(&nodes, false)
			return nodes.String(), true
		},
		Accept: s.acceptInProcess,
		View:   s.view.Load,
		DialNode: func(ctx context.Context, node *cluster.Node) (net.Conn, error) {
			return s.dialChecked(ctx, "", node, s.config().TLSCluster)
		},
	})
}
