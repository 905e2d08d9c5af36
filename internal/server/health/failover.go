package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/server/problem"
)

// This file judges what a failover would do to callers.

const (
	administering = "docs/operate/high-availability.md#administering-the-nodes"
	rollingOut    = " If you are changing the nodes one by one, go on."
)

// A peer has the profile that it has sent lately, or nil.
type peer struct {
	Peer
	*profile
}

// differences has the nodes to which each phrase applies.
type differences map[string][]string

func (d differences) add(p peer, format string, args ...any) {
	phrase := fmt.Sprintf(format, args...)
	d[phrase] = append(d[phrase], p.Name)
}

func (d differences) String() string {
	var parts []string
	for _, phrase := range slices.Sorted(maps.Keys(d)) {
		parts = append(parts, phrase+" on "+firstFew(d[phrase], ", "))
	}
	return firstFew(parts, "; ")
}

func firstFew(items []string, separator string) string {
	const listed = 4
	if len(items) > listed {
		items = append(items[:listed:listed], fmt.Sprintf("and %d more", len(items)-listed))
	}
	return strings.Join(items, separator)
}

// compare is for a master, which looks at its replicas and at the other masters.
func (r *Report) compare(own *profile, state *State, peers []peer) {
	users, breaking, others := differences{}, differences{}, differences{}
	for _, p := range peers {
		if p.profile == nil || p.Users == nil || p.Role == OtherReplica {
			continue
		}
		if p.Role == OwnReplica && p.NeverTakesOver {
			compareUsers(own, p, others, others)
			compareSettings(own, p, state.Clients, others, others)
		} else {
			compareUsers(own, p, users, others)
			compareSettings(own, p, state.Clients, breaking, others)
		}
	}
	if len(users) > 0 {
		r.add(problem.Problem{Kind: "users_differ", Text: "has clients that another node would refuse: " + users.String() + ".",
			Remedy: "Make the same change at the ordinary port of each node, and in its files." + rollingOut, Page: administering})
	}
	if len(breaking) > 0 {
		r.add(problem.Problem{Kind: "settings_differ", Text: "has settings that a failover would change: " + breaking.String() + ".",
			Remedy: "Give all nodes the same values, also in their files." + rollingOut, Page: administering})
	}
	if len(others) > 0 {
		r.Notes = append(r.Notes, "differs from other nodes: "+others.String()+".")
	}
}

func compareUsers(own *profile, p peer, breaking, others differences) {
	for name, u := range own.Users {
		switch theirs, exists := p.Users[name]; {
		case !exists:
			breaking.add(p, "the user %.64s is missing or off", name)
		case !acceptsAll(theirs, u):
			breaking.add(p, "the user %.64s has another password", name)
		// Another release may have other words for the same rules.
		case u.Rules != theirs.Rules && theirs.Rules != "" && (u.Rules == "" || own.Version == p.Version):
			breaking.add(p, "the user %.64s has other permissions", name)
		case !acceptsAll(u, theirs):
			others.add(p, "the user %.64s has a further password", name)
		case u.Rules != "" && theirs.Rules == "":
			others.add(p, "the user %.64s has all permissions", name)
		}
	}
	for name := range p.Users {
		if _, exists := own.Users[name]; !exists {
			others.add(p, "the user %.64s exists only", name)
		}
	}
}

func acceptsAll(u, loginsOf user) bool {
	return u.NoPassword || !loginsOf.NoPassword && !slices.ContainsFunc(loginsOf.Passwords, func(password string) bool { return !u.accepts(password) })
}

func compareSettings(own *profile, p peer, clients int, breaking, others differences) {
	for _, s := range settings {
		here, hasOwn := own.Settings[s.name]
		there, hasOther := p.Settings[s.name]
		if !hasOwn || !hasOther || !matters(s.name, own.Settings, p.Settings) {
			continue
		}
		to := others
		if s.breaks != nil && s.breaks(here, there) || s.name == "maxclients" && p.MaxClients < clients {
			to = breaking
		}
		to.add(p, "%s is %.64q here and %.64q", s.name, here, there)
	}
}

// checkSuccessor finds that no replica would take over from a master, or serve callers after that.
func (r *Report) checkSuccessor(state *State, peers []peer) {
	replicas := slices.DeleteFunc(slices.Clone(peers), func(p peer) bool { return p.Role != OwnReplica })
	candidates := slices.DeleteFunc(slices.Clone(replicas), func(p peer) bool { return p.profile != nil && p.NeverTakesOver })
	needy := slices.IndexFunc(candidates, func(p peer) bool { return p.profile != nil && p.NeedsReplicas >= len(replicas) })
	p := problem.Problem{Kind: "no_failover", Page: "docs/operate/high-availability.md#which-to-run"}
	isMeant := state.Failover == Manual
	switch {
	case len(replicas) == 0 && state.Failover == Manual:
		return
	case len(replicas) == 0:
		p.Text, p.Remedy = "has no replica, so nobody can take over from it.", "Start or add one."
		isMeant = state.Failover == ByCluster && !slices.ContainsFunc(peers, func(p peer) bool { return p.Role == OtherReplica })
	case len(candidates) == 0:
		p.Text = "has only replicas with replica-priority 0 or cluster-replica-no-failover, so none would take over."
		p.Remedy, p.Page = "Undo that on at least one, in its file and with CONFIG SET.", "docs/operate/cluster.md#when-a-master-fails"
	case state.Failover == ByCluster && len(peers) == 1:
		p.Text, p.Remedy = "is one of only two nodes, which are too few to agree on a failover.", "Add a third node."
		p.AllowsRestart = true // a master that is stopped hands over while it still votes
	case needy >= 0:
		p.Text = fmt.Sprintf("has too few replicas for a failover: %s would need %s, and answer NOREPLICAS.",
			candidates[needy].Name, describe.Plural(int64(candidates[needy].NeedsReplicas), "replica"))
		p.Remedy, p.Page = "Add a replica, or lower sync-replicas and min-replicas-to-write.", "docs/operate/replication.md#requiring-replicas"
	default:
		return
	}
	r.addUnless(isMeant, p)
}

// checkLogin finds a masterauth that nobody has noticed to be wrong, since open connections stay.
func (r *Report) checkLogin(c *config.Config, state *State, peers []peer) {
	var refusing []string
	for _, p := range peers {
		if p.RefusesLogin || p.profile != nil && p.Users != nil && (state.IsMaster || state.Failover == ByCluster) && !p.admitsNode(c) {
			refusing = append(refusing, p.Name)
		}
	}
	if len(refusing) > 0 {
		r.addUnless(state.IsMaster && state.Failover == Manual && c.MasterAuth == "", problem.Problem{Kind: "masterauth",
			Text:   "cannot log in to " + firstFew(refusing, ", ") + ", which it must after a failover or a lost connection.",
			Remedy: problem.CorrectLogin})
	}
}

// checkList finds that a node has never joined. Like cellserver status, it goes by the shortest list of
// nodes, since the others may be outdated.
func (r *Report) checkList(own *profile, peers []peer) {
	listed := own.ListedNodes
	for _, p := range peers {
		if p.profile == nil {
			continue
		}
		if p.ListedNodes > 0 {
			listed = min(listed, p.ListedNodes)
		}
	}
	if joined := len(peers) + 1; listed > joined {
		r.OfGroup = append(r.OfGroup, problem.NotJoined(joined, listed, "its address"))
	}
}
