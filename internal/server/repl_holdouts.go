package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/problem"
)

// This file is the master's side of the guard that package masterlink describes. It answers the claims of
// replicas that have keys to lose, and reports those that hold out. They are not connected, so without that
// report the master would seem well. While one of them has the keys that the master has lost, the master
// refuses calls, since it would decide them without the earlier counts, plans and blocks.

const (
	// holdoutTTL is how long a replica counts as holding out after its last attempt. It makes one each second.
	// A minute covers its restart, and the time between its promotion and the demotion of this server.
	holdoutTTL = time.Minute
	// maxHoldouts is how many are reported, which is more replicas than any master has.
	maxHoldouts = 64

	emptyMasterPage = "docs/operate/replication.md#a-master-without-its-data"
)

// errLostKeys is the reply to writes and to PING: see refusesPing.
const errLostKeys = argv.ReplyError("NOREPLICAS This master started without data, and a replica has the earlier keys. " +
	"Promote the replica, or give its keys up by sending it REPLICAOF with this master's address. " +
	"'cellserver status' prints the commands.")

// A holdout is a replica that keeps its keys instead of copying its master. Each address is a host and a
// port with a space between them, as REPLICAOF takes it.
type holdout struct {
	replica, master string
	heardAt         time.Duration // the master's uptime
	hasLostKeys     bool          // see replication.Claim.WasLostBy
}

// describe returns words that follow the master's name.
func (h holdout) describe(name string) string {
	if h.hasLostKeys {
		return "started without data, and refuses calls. Its replica " + name + " still has the earlier keys."
	}
	return "has other keys than its replica " + name + ", which keeps its own and does not follow it."
}

func (h holdout) remedy() string {
	return fmt.Sprintf("To keep those keys, restart the master with its old dir. Or send the replica REPLICAOF NO ONE, "+
		"send the master REPLICAOF %s, and point your applications at the new master. "+
		"Then save the new roles of both, with CONFIG REWRITE or in their --replicaof. "+
		"To give the keys up, send the replica REPLICAOF %s.", h.replica, h.master)
}

// holdouts are those of this server's replicas, by their names.
type holdouts struct {
	mu     sync.Mutex
	byName map[string]holdout

	refusesUntil atomic.Int64 // the uptime at which the last with hasLostKeys expires; 0: there is none
}

// publish brings refusesUntil up to date. The caller holds mu.
func (all *holdouts) publish() {
	var until time.Duration
	for _, h := range all.byName {
		if h.hasLostKeys {
			until = max(until, h.heardAt+holdoutTTL)
		}
	}
	all.refusesUntil.Store(int64(until))
}

// add reports whether the replica is new among them.
func (all *holdouts) add(name string, h holdout) (isNew bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.expire(h.heardAt)
	if all.byName == nil {
		all.byName = map[string]holdout{}
	}
	_, isKnown := all.byName[name]
	if !isKnown && len(all.byName) >= maxHoldouts {
		return false
	}
	all.byName[name] = h
	all.publish()
	return !isKnown
}

func (all *holdouts) remove(name string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byName, name)
	all.publish()
}

func (all *holdouts) clear() {
	all.mu.Lock()
	defer all.mu.Unlock()
	clear(all.byName)
	all.publish()
}

func (all *holdouts) expire(uptime time.Duration) {
	maps.DeleteFunc(all.byName, func(_ string, h holdout) bool { return uptime-h.heardAt > holdoutTTL })
}

func (all *holdouts) problems(uptime time.Duration) (found []problem.Problem) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.expire(uptime)
	for _, name := range slices.Sorted(maps.Keys(all.byName)) {
		h := all.byName[name]
		found = append(found, problem.Problem{Kind: "started_empty", Page: emptyMasterPage, Remedy: h.remedy(), Text: h.describe(name)})
	}
	return found
}

// holdsOut reports whether a replica's claim rules out a full resync from this server.
func (s *Server) holdsOut(r *replica) bool {
	origin := s.stream.Origin()
	return r.claim != nil && r.claim.HoldsOutAgainst(origin) && !s.replicas.guard.isLossAccepted(origin)
}

// noteHoldout records that a replica has been spared a full resync.
func (s *Server) noteHoldout(r *replica) {
	h := holdout{replica: fmt.Sprint(r.ip, " ", r.port), master: fmt.Sprint(r.claim.MasterHost, " ", r.claim.MasterPort), heardAt: s.clock.Uptime()}
	h.hasLostKeys = !s.isReplica() && r.claim.WasLostBy(s.stream.Origin())
	if s.replicas.holdouts.add(r.name(), h) {
		s.log.Warning("WARNING: This master %s %s", h.describe(r.name()), h.remedy())
		s.tell((*loop).lookAtDisk)
	}
}

// hasLostKeys reports whether the server must refuse writes, because a replica holds out with its earlier keys.
func (s *Server) hasLostKeys() bool {
	until := time.Duration(s.replicas.holdouts.refusesUntil.Load())
	return until != 0 && s.clock.Uptime() <= until && !s.isReplica()
}

// includes reports whether this server has all changes of a replica's keys.
func (s *Server) includes(claim *replication.Claim) bool {
	// A restarted master counts on from the offset up to which its files were complete: see repl_rollback.go.
	isOfEarlierRun := claim.Origin == s.stream.Origin() && replication.IsTagged(claim.ID) && !s.isReplica()
	isInFiles := isOfEarlierRun && claim.Offset > 0 && claim.Offset <= s.replicas.guard.loaded.Load()
	return isInFiles || s.stream.Includes(claim.ID, claim.Offset)
}

// holdoutProblems returns those of a replica that holds out, and of its master.
func (s *Server) holdoutProblems() []problem.Problem {
	found := s.replicas.holdouts.problems(s.clock.Uptime())
	if k := s.status().link; k != nil && k.HoldsOut() {
		host, port := s.follower.OwnAddress(k)
		h := holdout{replica: fmt.Sprint(cmp.Or(host, "HOST"), " ", port), master: fmt.Sprint(k.Host, " ", k.Port)}
		found = append(found, problem.Problem{Kind: "holds_out", Page: emptyMasterPage, Remedy: h.remedy(),
			Text: "still has its keys, and does not follow its master " + k.Address() + ", which started without data."})
	}
	return found
}
