package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
	shared "github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/slot"
)

// problems returns those of the whole group first, since they explain many of the others.
func (g group) problems() []problem {
	majority := g.checkMajority()
	found := append(g.outages(), present(majority, g.checkMasters(), g.checkSlots(), g.checkList(), g.checkPolicies())...)
	for _, n := range g {
		for _, p := range g.problemsOf(n, majority != nil) {
			p.Node, p.Text = cmp.Or(n.member.Address, n.address), n.name+" "+p.Text
			found = append(found, p)
		}
	}
	if shared.HasKind(found, "masterauth") { // that node is the refused client
		return slices.DeleteFunc(found, func(p problem) bool { return p.Kind == "login" })
	}
	return found
}

// problemsOf adds what only an observer can see to the node's own problems. It leaves out what merely
// follows from a wrong password or a lost majority.
func (g group) problemsOf(n *node, lacksMajority bool) []problem {
	if !n.answers() {
		return present(g.whySilent(n))
	}
	found := slices.Concat(present(checkProduct(n), checkView(n)), n.problems(), present(g.checkLag(n)))
	var effects []string
	if lacksMajority || shared.HasKind(found, "behind_replica") || shared.HasKind(found, "started_empty") {
		effects = []string{"not_ready"}
	}
	if shared.HasKind(found, "masterauth") || shared.HasKind(found, "holds_out") || shared.HasKind(found, "old_node") {
		effects = []string{"not_ready", "cut_off", "link_down"}
	}
	return slices.DeleteFunc(found, func(p problem) bool { return slices.Contains(effects, p.Kind) })
}

func (g group) whySilent(n *node) *problem {
	if remote.Code(n.err) != "" {
		return unreadable("cannot be read", n.err)
	}
	p := &problem{Kind: "down", Text: fmt.Sprintf("does not answer: %v.", n.err)}
	switch {
	case !g.has((*node).answers):
		p.Remedy = "Check --url, and that the server runs. In a cluster, ask another node at its ordinary port, since standalone-port waits for a master."
	case !n.isFlagged():
		p.Kind, p.Remedy = "unreachable", "Either it has just failed, or only this machine cannot reach it. Ask again, from a node's machine or pod."
		if !n.isMember() {
			p.Remedy = "Check that it runs, and that this machine can reach that address."
		}
	case n.member.Is("fail?"):
		p.Remedy = "Restart or reconnect it. Its ID is " + n.member.ID + "."
	default:
		p.Remedy, p.Page = "Restart it, or replace it if its dir is lost. Its ID is "+n.member.ID+".", "docs/operate/runbooks.md#a-lost-node"
		if n.member.Slots == 0 {
			break
		}
		p.Text += " No replica has taken over, so calls on its " + describe.Plural(int64(n.member.Slots), "slot") + " fail."
		if !g.has(func(other *node) bool { return other.member.MasterID == n.member.ID && !other.isFlagged() }) {
			p.Page = "docs/operate/runbooks.md#a-lost-master-without-a-replica"
		}
	}
	return p
}

func (g group) checkLag(n *node) *problem {
	if lag, _ := g.lag(n); lag > 0 {
		return &problem{Kind: "lag", Text: "is over a second behind its master, and a failover would lose those changes.",
			Remedy: "If that lasts, check its CPU, its disk and the network.", Page: "docs/operate/persistence.md#what-can-be-lost"}
	}
	return nil
}

// checkMajority goes by the flag "fail?" for nodes that do not name their leader.
func (g group) checkMajority() *problem {
	hasSuspects := g.has(func(n *node) bool { return n.member.Is("fail?") })
	allTell := g.has((*node).answers) && !g.has(func(n *node) bool { return n.answers() && !n.tellsHealth() })
	if len(g.where((*node).isMember)) < 2 || g.leader() != nil || !hasSuspects && !allTell {
		return nil
	}
	p := new(shared.NoLeader(fmt.Sprintf("The nodes that answer (%d of %d)", len(g.where((*node).survives)), len(g))))
	g.adviseTakeover(p)
	return p
}

// checkMasters finds several masters outside a cluster, which the URL or a Sentinel names as one set.
func (g group) checkMasters() *problem {
	masters := g.where((*node).isLoneMaster)
	if len(masters) < 2 {
		return nil
	}
	return &problem{Kind: "several_masters", Page: "docs/operate/replication.md",
		Text:   masters.names() + " are separate masters. Each counts by itself, so a caller can get its limit from each.",
		Remedy: "Send REPLICAOF to all but one, which discards their own counts. If you want separate masters, name only one in the URL."}
}

// checkOutsiders finds that the URL names a cluster, and other servers too.
func checkOutsiders(outsiders group) []problem {
	if len(outsiders) == 0 {
		return nil
	}
	return []problem{{Kind: "several_masters", Page: "docs/operate/cluster.md#the-list-of-nodes",
		Text:   "The URL also leads to servers outside this cluster, which do not share its counts: " + outsiders.names() + ".",
		Remedy: "Correct the URL, or ask those servers alone why they have not joined."}}
}

func (g group) checkSlots() *problem {
	missing := slot.Count
	for _, n := range g {
		missing -= n.member.Slots
	}
	if missing <= 0 || !g.has((*node).isMember) {
		return nil
	}
	return new(shared.UnownedSlots(missing))
}

// checkList finds that a node has never joined. It goes by the number of nodes, since cluster-nodes may
// have names where the cluster has IP addresses, and by the shortest list, since others may be outdated.
func (g group) checkList() *problem {
	var listed []string
	for _, n := range g.where((*node).isMember) {
		if own := strings.Fields(n.info["listed_nodes"]); len(own) > 0 && (listed == nil || len(own) < len(listed)) {
			listed = own
		}
	}
	if len(listed) <= len(g) || !g.has(func(n *node) bool { return n.member.Slots > 0 }) {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(listed), func(address string) bool { return g.has(func(n *node) bool { return n.member.Address == address }) })
	return new(shared.NotJoined(len(g), len(listed), strings.Join(missing, " or ")))
}

func (g group) checkPolicies() *problem {
	names := map[string][]string{}
	for _, n := range g.where((*node).isCellserver) {
		digest := n.info["policy_digest"]
		names[digest] = append(names[digest], n.name)
	}
	if len(names) < 2 {
		return nil
	}
	var parts []string
	for _, digest := range slices.Sorted(maps.Keys(names)) {
		parts = append(parts, shortDigest(digest)+" on "+strings.Join(names[digest], ", "))
	}
	return new(shared.PoliciesDiffer(strings.Join(parts, "; ")))
}

// notes returns what is worth knowing, but may be meant so or be over.
func (g group) notes() []string {
	notes := []string{}
	for _, n := range g.where((*node).answers) {
		add := func(when bool, text string) {
			if when {
				notes = append(notes, n.name+" "+text)
			}
		}
		problems := n.problems()
		add(n.info.Int("evicted_keys") > 0 && !shared.HasKind(problems, "eviction"), evictionNote(n))
		add(n.info.Int("evicted_clients") > 0 && !shared.HasKind(problems, "evicted_clients"),
			"has closed "+describe.Plural(n.info.Int("evicted_clients"), "client")+" for lack of memory since its start.")
		add(n.info["diverged_file"] != "", "may have had changes that its master lacks, and has set its keys aside in "+n.info["diverged_file"]+
			". See docs/operate/runbooks.md#keys-that-were-set-aside")
		add(n.info["budgets_at_risk"] == "1", "has no AOF, so a crash would lose changes to plans and budgets.")
		add(n.self().MovingSlots > 0, "is moving "+describe.Plural(int64(n.self().MovingSlots), "slot")+".")
		for _, note := range n.info.List("note") {
			add(true, note)
		}
	}
	if len(g) == 1 && g[0].isLoneMaster() && !shared.HasKind(g[0].problems(), "no_failover") {
		notes = append(notes, g[0].name+" has no replica, so nobody can take over from it.")
	}
	return notes
}

func evictionNote(n *node) string {
	m, state := n.memory(), "has room now, but"
	if m.IsNearlyFull() {
		state = "has reached its maxmemory, and"
	}
	return state + " has evicted " + m.DescribeEvicted(n.info.Int("evicted_keys")) + " since its start."
}
