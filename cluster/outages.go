package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

// This file says why slots have no master, and what an operator can do about it.

// An Impasse is an outage in which the cluster will not choose a master by itself, because that might lose changes.
type Impasse struct {
	Cause   string `json:"cause"`             // a sentence without a full stop
	Remedy  string `json:"remedy"`            // sentences, of which the last has no full stop
	Command string `json:"command,omitempty"` // for a shell; the remedy leads up to it
}

func newImpasse(cause, firstRemedy string, a Advice) Impasse {
	i := Impasse{Cause: cause, Remedy: firstRemedy + ". " + a.Copies, Command: a.Command}
	if a.Step != "" {
		i.Remedy += ". " + a.Step
	}
	return i
}

// String returns the line for the server log.
func (i Impasse) String() string { return strings.TrimSuffix(i.Cause+". "+i.Remedy+" "+i.Command, " ") }

// outages returns the two fields of a Briefing.
func (w *Watch) outages(t *Topology, now, lease time.Duration) (lines []string, impasses []Impasse) {
	census := t.count("")
	if census.Assigned > 0 && census.Assigned < slot.Count {
		lines = append(lines, fmt.Sprintf("%d slots have no master, because no node owns them. "+
			"Give them to a master with redis-cli --cluster fix", slot.Count-census.Assigned))
	}
	for i := range t.nodes {
		master := &t.nodes[i]
		if !master.IsMaster() {
			continue
		}
		hasLostChanges := w.IsHeard(master.ID, now, lease) && w.nodes[master.ID].standing == awaitsReplica
		if !hasLostChanges && (!master.Failed || w.successor(t, master, now, lease) != nil) {
			continue // it decides, or a replica is about to
		}
		slots := len(SlotsOf(t.Slots(master.ID)))
		cause := fmt.Sprintf("%d slots have no master, because %s", slots, master.name())
		advice := w.copies(t, master, now, lease).Advice("FORCE")
		switch {
		case hasLostChanges:
			impasse := newImpasse(cause+" has restarted with less than it had saved, and the rest may be on a replica that is down, "+
				"loading or not allowed to take over", "Start all its replicas", advice)
			lines, impasses = append(lines, impasse.String()), append(impasses, impasse)
		case slots == 0: // no call needs it
		case len(t.Replicas(master.ID)) == 0:
			lines = append(lines, cause+" is down and has no replica. "+
				"Start it again, or give up its keys with CLUSTER FORGET "+master.ID+" and redis-cli --cluster fix")
		default:
			impasse := newImpasse(cause+" is down and no replica may take over: "+w.objections(t, master, now, lease),
				"Start the nodes that are down, if you can", advice)
			lines = append(lines, impasse.String())
			if advice.Command != "" { // otherwise there is nothing to decide yet
				impasses = append(impasses, impasse)
			}
		}
	}
	return lines, impasses
}

// objections says why none of a master's replicas may take over.
func (w *Watch) objections(t *Topology, master *Node, now, lease time.Duration) string {
	var objections []string
	for _, n := range t.Replicas(master.ID) {
		objections = append(objections, n.name()+" "+w.objection(t, n, now, lease))
	}
	return strings.Join(objections, "; ")
}
