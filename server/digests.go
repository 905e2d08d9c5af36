package server

import (
	"net"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/drift"
)

// This file compares the digest of the server's policies with those of its master, its replicas and
// the other nodes of its cluster. Package drift keeps the differences.

// keepComparingDigests works until the loops have ended.
func (s *Server) keepComparingDigests() {
	for rest := drift.Interval; s.standBy(drift.Interval, rest); {
		s.compareDigests()
		rest = clock.RestMost // REPLICAOF or a new replica ends the loops' rest
		if left := s.policies.Drift.Expire(); left || s.member != nil || s.isReplica() {
			rest = drift.Interval
		}
	}
}

// compareDigests asks the other servers once. A master does not ask its replicas, nor does a node
// without policies ask other nodes: both learn the others' digests by being asked.
func (s *Server) compareDigests() {
	if s.member != nil {
		if s.policies.HasFile() {
			s.member.ExchangeDigests(s.policies.Drift.Own(), drift.Interval)
		}
	} else if k := s.status().link; k != nil {
		s.follower.ExchangeDigests(k)
	}
}

// hearNodeDigest takes the digest of another node of the cluster, and returns this server's.
func (s *Server) hearNodeDigest(from *cluster.Node, digest string) (own string) {
	s.policies.Drift.Hear(net.JoinHostPort(from.Host, strconv.Itoa(from.PortFor(s.config().TLSCluster))), digest)
	return s.policies.Drift.Own()
}

// hearReplicaDigest takes the digest that a connection has told, and returns this server's. It counts
// only under the address of a replica that follows now, which bounds what clients can add.
func (s *Server) hearReplicaDigest(from *replica, digest string) (own string) {
	isSender := func(r standing) bool { return r.ip == from.ip && r.port == from.port }
	if slices.ContainsFunc(s.replicas.standings(s.clock.Now()), isSender) {
		s.policies.Drift.Hear(from.name(), digest)
	}
	return s.policies.Drift.Own()
}
