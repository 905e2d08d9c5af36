package status

import (
	"encoding/json"
	"net"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file says what each node has, and where to send which command, when a person has to decide.

// outages returns what the leader says of masters that nobody replaces.
func (g group) outages() []problem {
	found := []problem{}
	source := g.leader()
	if source != nil && !source.answers() {
		source = g.first(func(n *node) bool { return n.info["leader_id"] == source.member.ID })
	}
	if source == nil {
		return found
	}
	for _, i := range source.impasses() {
		p := problem{Kind: "no_master", Text: i.Cause + ".", Remedy: i.Remedy, Command: i.Command, Page: "docs/operate/runbooks.md#no-replica-takes-over"}
		if i.Command == "" {
			p.Remedy += "."
		}
		found = append(found, p)
	}
	return found
}

// impasses returns those that the node has heard of from its leader.
func (n *node) impasses() (found []cluster.Impasse) {
	for _, encoded := range n.info.List("impasse") {
		var i cluster.Impasse
		if json.Unmarshal([]byte(encoded), &i) != nil {
			i = cluster.Impasse{Cause: "The leader reports an outage in an unknown form", Remedy: "Read its INFO health"}
		}
		found = append(found, i)
	}
	return found
}

// survives reports whether the node answers, and not another at its address, as after a lost disk.
func (n *node) survives() bool { return n.answers() && (n.view == nil || n.self().ID == n.member.ID) }

// adviseTakeover adds the node for a recovery to the problem of a lost majority. It is the one that the
// nodes' logs name. With several masters, the recovery itself chooses for the other shards.
func (g group) adviseTakeover(p *problem) {
	shard := g.shardToRecover()
	if shard == nil || len(g.where((*node).survives)) == len(g) {
		return
	}
	advice := shard.copies().Advice("TAKEOVER")
	p.Text += " " + advice.Copies + "."
	if advice.Command != "" {
		p.Remedy += " Before a recovery, make sure that they are stopped or have lost their dir. " + advice.Step
		p.Command = advice.Command
	} else if advice.Step != "" {
		p.Remedy += " " + advice.Step + "."
	}
}

// shardToRecover returns a master and its replicas, of which one survives, or nil. It prefers a master
// that has slots, and then one that is missing.
func (g group) shardToRecover() (best group) {
	urgency := func(master *node) int {
		switch {
		case master.member.Slots == 0:
			return 0
		case master.survives():
			return 1
		}
		return 2
	}
	for _, master := range g.where(func(n *node) bool { return n.member.MasterID == "" }) {
		shard := append(group{master}, g.where(func(n *node) bool { return n.member.MasterID == master.member.ID })...)
		if shard.has((*node).survives) && (best == nil || urgency(master) > urgency(best[0])) {
			best = shard
		}
	}
	return best
}

// copies describes a shard, whose master comes first, for the comparison that the nodes use themselves.
func (g group) copies() cluster.Copies {
	master := g[0].clusterNode()
	shard := cluster.New(*master)
	for _, n := range g[1:] { // neither change can fail, and the map would stay as it is
		shard, _ = shard.Apply(&cluster.Change{Action: cluster.Join, Joins: n.clusterNode()}, 0)
		shard, _ = shard.Apply(&cluster.Change{Action: cluster.Replicate, By: n.member.ID, Node: master.ID}, 0)
	}
	return shard.CopiesOf(master.ID, func(id string) *cluster.Report {
		return g.first(func(n *node) bool { return n.member.ID == id }).clusterReport()
	})
}

func (n *node) clusterNode() *cluster.Node {
	host, port, _ := net.SplitHostPort(n.member.Address)
	number, _ := strconv.Atoi(port)
	if n.hasTLS {
		return &cluster.Node{ID: n.member.ID, Host: host, TLSPort: number}
	}
	return &cluster.Node{ID: n.member.ID, Host: host, Port: number}
}

// clusterReport returns what the node would tell its peers about its keys, or nil if it is missing.
func (n *node) clusterReport() *cluster.Report {
	if !n.survives() {
		return nil
	}
	r := &cluster.Report{
		Node: n.member.ID, Revision: revision.Parse(n.info["revision"]), Offset: n.info.Int("master_repl_offset"),
		Priority: int(n.info.Int("slave_priority")), IsLoading: n.info["loading"] == "1", IsEmpty: true,
	}
	for field, value := range n.info {
		if strings.HasPrefix(field, "db") && strings.HasPrefix(value, "keys=") {
			r.IsEmpty = false
		}
	}
	return r
}
