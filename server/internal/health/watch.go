package health

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/acl"
	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/problem"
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
	Total int64
}

// A State is the server at one moment.
type State struct {
	IsMaster bool // in a cluster, with slots
	Failover Failover
	Peers    []Peer
	Clients  int
	Policies string // their digest

	Successes uint64 // commands on keys that got no error
	Counters  []Counter

	Problems         []problem.Problem // to report as they are
	Kinds            []string          // of the problems that the other fields of INFO show
	RetiredPasswords []string          // each a user's name, a space and a hash
}

// A Watch may be used by any goroutine once its Options are set.
type Watch struct {
	Options

	errors recentErrors
	// recoveries counts how often a node has appeared, or has had its masterauth corrected.
	recoveries  atomic.Uint64
	users       atomic.Pointer[map[string]user] // as Run has last described them
	forReplicas atomic.Pointer[profile]

	mu          sync.Mutex
	heard       map[string]heardProfile
	totals      map[string]int64 // of the counters
	successes   uint64
	lastSuccess time.Duration // 0: there was none
}

// CountError counts an error that a client got. It calls describe only now and then.
func (w *Watch) CountError(key ErrorKey, describe func() Error) {
	w.errors.add(key, 1, w.Uptime(), describe)
}

// UntilLoginsChange returns an Error's IsMended for a refused login or permission.
func (w *Watch) UntilLoginsChange() func() bool {
	changes, recoveries := w.Users.Changes(), w.recoveries.Load()
	return func() bool { return w.Users.Changes() != changes || w.recoveries.Load() != recoveries }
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
	peers, lastSuccess := w.withProfiles(state.Peers, now), w.lastSuccess
	w.mu.Unlock()
	own = &profile{
		Version: version.Number, IsDeciding: lastSuccess > 0 && now-lastSuccess < otherSilence,
		NeverTakesOver: c.ReplicaPriority == 0 || c.ClusterEnabled && c.ClusterReplicaNoFailover,
		NeedsReplicas:  c.SyncReplicas, MaxClients: c.MaxClients,
		Policies: state.Policies, ListedNodes: len(strings.Fields(c.ClusterNodes)),
		Settings: describeSettings(c, !w.Users.Default().HasNoPassword()),
	}
	if c.MinReplicasMaxLagSeconds > 0 {
		own.NeedsReplicas = max(c.SyncReplicas, c.MinReplicasToWrite)
	}
	if users := w.users.Load(); users != nil {
		own.Users = *users
	}
	r.Problems = state.Problems
	r.addErrors(w.errors.current(now), now, lastSuccess, slices.ContainsFunc(peers, func(p peer) bool { return p.profile != nil && p.IsDeciding }))
	r.checkLogin(c, state, peers)
	if state.IsMaster && own.Users != nil {
		r.checkSuccessor(state, peers)
		r.compare(own, state, peers)
	}
	r.Kinds = slices.Concat(state.Kinds, kindsOfGroup(own, peers))
	for _, p := range r.Problems {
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

// sample notes which counters have grown. CONFIG RESETSTAT makes them fall.
func (w *Watch) sample(state *State) {
	now := w.Uptime()
	w.mu.Lock()
	defer w.mu.Unlock()
	if state.Successes > w.successes {
		w.lastSuccess = now
	}
	w.successes = state.Successes
	if w.totals == nil {
		w.totals = map[string]int64{}
	}
	for _, c := range state.Counters {
		if grown := c.Total - w.totals[c.What]; grown > 0 {
			w.errors.add(ErrorKey{Subject: c.What}, grown, now, func() Error { return c.Error })
		}
		w.totals[c.What] = c.Total
	}
}
