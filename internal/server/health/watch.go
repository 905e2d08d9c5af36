package health

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/version"
)

// sampleInterval is how often a working server looks at itself. It is short enough for a change to reach
// the master between the two readings of cellserver status.
const sampleInterval = 500 * time.Millisecond

// Options are what a Watch needs of a server. Its functions must not wait for a loop.
type Options struct {
	Config func() *config.Config
	Users  *acl.Store
	Uptime func() time.Duration
	State  func() State
	// HasScript reports whether the script with that SHA is loaded.
	HasScript func(sha string) bool
	// Tallies are where the loops count, one for each.
	Tallies []Tally
	// Exchange sends this node's profile to other nodes, and passes theirs to Hear.
	Exchange func(own string)
}

// Failover says who replaces a master.
type Failover int

// The ways to fail over.
const (
	Manual Failover = iota
	BySentinel
	ByCluster
)

// A Role is what another node is to this one.
type Role int

// The roles.
const (
	Master Role = iota
	OwnReplica
	OtherReplica
)

// A Peer is another node of the cluster, or else the server's master or one of its replicas.
type Peer struct {
	Name         string
	Role         Role
	IsDown       bool
	RefusesLogin bool
}

// A Counter counts errors that belong to no command.
type Counter struct {
	Error
	Weight Weight
	Total  int64
}

// A State is the server at one moment.
type State struct {
	IsMaster bool // in a cluster, with slots
	Failover Failover
	Peers    []Peer
	Clients  int
	Policies string // their digest

	Counters []Counter

	Facts problem.Facts // without Before, which the Watch knows
	Group problem.Group

	Problems         []problem.Problem // to report as they are
	RetiredPasswords []string          // each a user's name, a space and a hash
}

// A Watch may be used by any goroutine once its Options are set.
type Watch struct {
	Options

	users       atomic.Pointer[map[string]user] // as Run has last described them
	forReplicas atomic.Pointer[profile]

	mu      sync.Mutex
	heard   map[string]heardProfile
	totals  map[string]int64 // of the counters
	history history
	counts  recentCounts
}

// Report returns what holds now.
func (w *Watch) Report() Report {
	r, _, _ := w.evaluate()
	return r
}

func (w *Watch) evaluate() (Report, *profile, []peer) { return w.evaluateState(new(w.State())) }

func (w *Watch) evaluateState(state *State) (r Report, own *profile, peers []peer) {
	c, now := w.Config(), w.Uptime()
	w.mu.Lock()
	peers = w.withProfiles(state.Peers, now)
	w.collect(now)
	findings := w.history.findings(now)
	facts := state.Facts
	facts.Before = w.counts.before(now)
	w.mu.Unlock()
	own = &profile{
		Version: version.Number, Policies: state.Policies,
		NeverTakesOver: c.ReplicaPriority == 0 || c.ClusterEnabled && c.ClusterReplicaNoFailover,
		NeedsReplicas:  c.SyncReplicas, MaxClients: c.MaxClients,
		ListedNodes: len(strings.Fields(c.ClusterNodes)),
		Settings:    describeSettings(c, !w.Users.Default().HasNoPassword()),
	}
	if c.MinReplicasMaxLagSeconds > 0 {
		own.NeedsReplicas = max(c.SyncReplicas, c.MinReplicasToWrite)
	}
	if users := w.users.Load(); users != nil {
		own.Users = *users
	}
	r.Problems = state.Problems
	r.addErrors(findings, now, c.TopKeysPrivacy != "no")
	r.checkLogin(c, state, peers)
	if state.IsMaster && own.Users != nil {
		r.checkSuccessor(state, peers)
		r.compare(own, state, peers)
	}
	r.Public, r.Kinds = facts.Judge(r.Problems)
	r.OfGroup = state.Group.Judge()
	r.checkList(own, peers)
	for _, p := range slices.Concat(r.Problems, r.OfGroup) {
		r.Kinds = append(r.Kinds, p.Kind)
	}
	slices.Sort(r.Kinds)
	r.Kinds = slices.Compact(r.Kinds)
	own.Kinds = r.Kinds
	return r, own, peers
}

// Run samples the server until standBy returns false. It also describes the users, which takes too long
// for a loop if there are thousands.
func (w *Watch) Run(standBy func(working, resting time.Duration) bool) {
	var changes uint64
	var retired []string
	var e exchanger
	defer e.running.Wait()
	for more := true; more; more = standBy(sampleInterval, exchangeInterval) {
		state := w.State()
		w.sample(&state)
		if latest := w.Users.Changes(); latest != changes || w.users.Load() == nil || !slices.Equal(retired, state.RetiredPasswords) {
			changes, retired = latest, state.RetiredPasswords
			w.users.Store(new(describeUsers(w.Users, retired)))
		}
		w.exchangeIfDue(&state, &e)
	}
}

// collect brings the history up to date. The caller has the lock.
func (w *Watch) collect(now time.Duration) {
	for i := range w.Tallies {
		w.history.collect(&w.Tallies[i], now)
	}
	w.history.forget(now, w.HasScript)
}

// sample collects the tallies, and notes which counters have grown. CONFIG RESETSTAT makes them fall.
func (w *Watch) sample(state *State) {
	now := w.Uptime()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.collect(now)
	w.counts.add(state.Facts.Now, now)
	if w.totals == nil {
		w.totals = map[string]int64{}
	}
	for _, c := range state.Counters {
		if grown := c.Total - w.totals[c.What]; grown > 0 {
			w.history.add(errorCount{ErrorKey{Command: c.What, Weight: c.Weight}, c.Error, grown}, now)
		}
		w.totals[c.What] = c.Total
	}
}
