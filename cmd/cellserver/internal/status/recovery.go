package status

import (
	"net"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/revision"
)

// This file says what each node has, and where to send which command, when a person has to decide.

// outages returns what the leader says of masters that nobody replaces. Each of its lines has the cause in
// the first sentence, and may end with a command.
func (g group) outages() []problem {
	found := []problem{}
	source := g.leader()
	if source != nil && !source.answers() {
		source = g.first(func(n *node) bool { return n.info["leader_id"] == source.member.ID })
	}
	if source == nil {
		return found
	}
	for _, line := range source.info.List("outage") {
		if advice, command, hasCommand := strings.Cut(line, " run: "); hasCommand || strings.Contains(line, "Start all its replicas") {
			text, remedy, _ := strings.Cut(advice, ". ")
			p := problem{Kind: "no_master", Text: text + ".", Remedy: remedy + ".", Page: "docs/operate/runbooks.md#no-replica-takes-over"}
			if hasCommand {
				p.Remedy, p.Command = remedy+" run:", command
			}
			found = append(found, p)
		}
	}
	return found
}

func (n *node) revision() revision.Revision { return revision.Parse(n.info["revision"]) }

// adviseTakeover adds the best node for a recovery to the problem of a lost majority. That is one of which
// no other has a better copy. The recovery itself chooses for the other masters.
func (g group) adviseTakeover(p *problem) {
	var best *node
	var copies []string
	for _, n := range g.where(func(n *node) bool { return n.isMember() && !n.revision().IsZero() }) {
		copies = append(copies, n.name+" has "+n.revision().Describe())
		if best == nil || n.revision().In(best.revision().Lineage).Weigh(best.revision()) > 0 {
			best = n
		}
	}
	if best == nil || !g.has(func(n *node) bool { return n.self().ID != n.member.ID }) { // none is missing
		return
	}
	host, port, _ := net.SplitHostPort(best.member.Address)
	p.Text += " " + strings.Join(copies, "; ") + "."
	p.Remedy += " To recover, make sure that they are stopped, and run:"
	number, _ := strconv.Atoi(port)
	p.Command = (&cluster.Node{Host: host, Port: number}).CommandLine("CLUSTER FAILOVER TAKEOVER")
}
