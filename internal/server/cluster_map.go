package server

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/resp"
)

// This file makes the server a node of a cluster. Package consensus keeps the map; the loops have a view of it, by which they decide whom
// a key belongs to: see cluster_route.go.

// joinCluster opens the map, and shows it to the loops, which are not yet running.
func (s *Server) joinCluster(c *Config) (err error) {
	if !c.ClusterEnabled {
		return nil
	}
	s.learned = make(chan struct{}, 1)
	s.startAtFiles(c)
	s.member, err = consensus.Open(consensus.Options{
		Disk:  s.machine.disk,
		Path:  c.Path(c.ClusterConfigFile),
		Self:  selfInCluster(c),
		NewID: serverid.NewID,
		Learn: s.learn,
		Dial: func(ctx context.Context, to *cluster.Node) (net.Conn, error) {
			return peer.DialNode(ctx, s.machine.network, s.config(), to)
		},
		NodeTimeout: s.nodeTimeout,
		Log:         func(line string) { s.log.Warning("Cluster: %s", line) },
		Report:      s.reportToLeader,
		Yield:       s.yield,
		Resume:      s.resume,
		Succeed:     s.succeed,
		Deliver:     func(m *consensus.Message) { s.publish(plainChannel, m.Channel, m.Payload) },
		Vacates: func(slot int) bool {
			s.showMap()
			return s.vacates(slot)
		},
		Carry:       s.carry,
		Release:     s.release,
		TakeIn:      s.takeIn,
		HearProfile: s.hearNodeProfile,
		Profile:     s.health.Profile,
		Writing:     s.beginRaftWrite,
		CheckMove:   s.checkSlotMove,
		Saved:       s.store.SavedRevision,
		HearTime:    s.hearTime,
	})
	if err != nil {
		return err
	}
	s.view.Store(s.newView())
	if s.mayDecide() && !s.followsInCluster() { // it is alone, or needs no lease
		s.clock.BeginDeciding()
	}
	s.node = s.makeNode()
	if s.listed, err = s.makeNodeList(); err != nil {
		s.leaveCluster()
	}
	return err
}

// learn says that the loops have to see another map. It does not wait for that.
func (s *Server) learn() {
	select {
	case s.learned <- struct{}{}:
	default: // whoever looks next finds this one too
	}
}

// leaveCluster ends the node's part in the cluster when the server ends. The others find that it has gone.
func (s *Server) leaveCluster() {
	if s.member == nil {
		return
	}
	if err := s.member.Close(); err != nil {
		s.log.Warning("Cluster: %v", err)
	}
}

// newShards returns an empty keyspace. A node of a cluster finds keys by their slot.
func newShards(c *Config) *shard.Set {
	newSet := shard.New
	if c.ClusterEnabled {
		newSet = shard.NewForSlots
	}
	set := newSet(c.Shards)
	if c.PolicyFile != "" {
		set = set.ForPolicies()
	}
	set.KeepLongLimits(maxmemory.KeepsLongLimits(c))
	return set
}

// selfInCluster returns where others reach this server, as far as it knows itself.
func selfInCluster(c *Config) cluster.Node {
	self := cluster.Node{Host: c.ClusterAnnounceIP, Hostname: c.ClusterAnnounceHostname, Port: c.Port, TLSPort: c.TLSPort}
	if c.ClusterAnnouncePort != 0 {
		self.Port = c.ClusterAnnouncePort
	}
	if c.ClusterAnnounceTLSPort != 0 {
		self.TLSPort = c.ClusterAnnounceTLSPort
	}
	if ip := firstAddress(c.Bind); self.Host == "" && ip != nil && !ip.IsUnspecified() {
		self.Host = ip.String()
	}
	return self
}

// firstAddress returns the first address that a server listens on, or nil if that is no IP address.
func firstAddress(bind []string) net.IP {
	if len(bind) == 0 {
		return nil
	}
	return net.ParseIP(bind[0])
}

// newView returns the latest map, as this server sees it.
func (s *Server) newView() *cluster.View {
	current, self := s.member.Map()
	c := s.config()
	rules := cluster.Rules{NeedsAllSlots: c.ClusterRequireFullCoverage, ReadsWhenDown: c.ClusterAllowReadsWhenDown, Endpoint: c.ClusterPreferredEndpointType}
	return cluster.NewView(current, self, rules)
}

// shownView is newView for commands that describe the cluster.
func (s *Server) shownView() *cluster.View {
	if s.mayDecide() {
		return s.newView()
	}
	return s.newView().Suspecting(s.member.Silent())
}

// showMap has the loops go by the latest map, and forgets the keys that a job has moved to another node.
func (s *Server) showMap() {
	if strays := s.replaceView(); len(strays) > 0 {
		_ = s.forgetSlots(strays, (*cluster.View).HasGone) // or else the server ends
	}
}

// replaceView replaces the view while no call is carried out, so each goes by one map from its beginning to its end.
func (s *Server) replaceView() (strays []int) {
	s.viewing.Lock()
	defer s.viewing.Unlock()
	view, before := s.newView(), s.view.Load()
	if again := view.Succeed(before, s.clock.Uptime()); again > 0 {
		time.AfterFunc(again, s.learn)
	}
	view.KeepAsking(before, s.member.MayLag)
	s.shards.ExclusivelyAll(waitForShard, func() {
		s.view.Store(view)
		s.takeRoleFromMap(before, view)
		s.beginTerm(view)
	})
	s.standalone.relay.Wake()
	s.tell(func(l *loop) {
		l.lookAround()
		l.dropShardChannels()
	})
	for _, line := range view.News(before.Topology) {
		s.log.Warning("Cluster: %s", line)
	}
	return view.Strays(before)
}

// takeRoleFromMap gives the server the role that it has in the map. The caller has all shards.
func (s *Server) takeRoleFromMap(before, view *cluster.View) {
	if view.Self == nil {
		return // nobody asks a node that was forgotten
	}
	changed := lifecycle.MapChanged{Index: view.Index, Link: s.conditionOf(s.status().link)}
	if master := view.Node(view.Self.Master); master != nil {
		changed.MasterID = master.ID
		changed.Master = lifecycle.Address{Host: master.Host, Port: master.PortFor(s.config().TLSReplication)}
		changed.SameShard = before.SameShard(view.Self.ID, master.ID)
	}
	s.notify(changed)
}

// beginTerm makes a master's keys the latest revision, once the leader has accepted them by granting a
// lease. The caller has all shards.
func (s *Server) beginTerm(view *cluster.View) {
	if view.Self == nil || !view.Self.IsMaster() || !s.member.MayDecide() || s.store.IsLoading() {
		return
	}
	s.clock.BeginDeciding()
	term := view.Self.Since + 1
	if s.stream.Term() != term {
		s.member.NoteTerm(s.stream.Revision(), term)
	}
	if s.stream.BeginTerm(term, rand.Uint32()) && s.replicas.isOn.Load() {
		s.stream.AnnounceRevision()
		s.wakeFeeders()
	}
	s.storeLoadedScripts()
}

// keepMap shows the loops each map that the server learns of.
func (s *Server) keepMap() {
	s.showMap()
	for {
		select {
		case <-s.learned:
			// Acting on a past map could promote a replica, or drop the keys of a slot that has since
			// come back. Only with cluster-lease loose does a node serve while it catches up.
			if s.mayDecide() || !s.member.IsCatchingUp() {
				s.showMap()
			}
		case <-s.stopped:
			return
		}
	}
}

// dropShardChannels ends the subscriptions to shard channels whose slots have gone to other nodes, and tells the clients.
func (l *loop) dropShardChannels() {
	if l.server.pubsub.registered(shardChannel) == 0 {
		return
	}
	for _, c := range l.conns {
		for _, name := range c.subs.sorted(shardChannel) {
			owner := l.view.Owner(slot.Of([]byte(name)))
			if owner == nil || l.view.Self == nil || owner == l.view.Self || owner.ID == l.view.Self.Master {
				continue
			}
			l.server.pubsub.unsubscribe(c, shardChannel, name)
			told := resp.Writer{Version: c.version}
			confirm(&told, "sunsubscribe", []byte(name), c.subs.told(shardChannel))
			c.push(told.Buf)
		}
	}
}
