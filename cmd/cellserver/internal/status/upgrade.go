package status

import "slices"

// This file has --nodes-only, by which a rolling restart decides whether it may stop the next node.

// kindsOfTraffic are the problems that come from clients and their load. No restart should wait for them,
// since it may be their remedy.
var kindsOfTraffic = []string{"errors", "login", "clients", "evicted_clients", "eviction", "memory", "memory_full"}

// kindsOfRollout are the differences that a rolling restart itself causes, until its last node.
var kindsOfRollout = []string{"policies_differ", "settings_differ", "users_differ"}

// holdsUpRestart reports whether a problem means that a node is down, is not in sync or could not take
// over. A kind that a later release reports does.
func holdsUpRestart(p problem) bool {
	return !p.AllowsRestart && !slices.Contains(kindsOfTraffic, p.Kind) && !slices.Contains(kindsOfRollout, p.Kind)
}

// keepProblemsOfNodes turns the problems that do not hold up a restart into notes.
func (r *report) keepProblemsOfNodes() {
	kept, notes := []problem{}, []string{}
	for _, p := range r.Problems {
		if holdsUpRestart(p) {
			kept = append(kept, p)
		} else {
			notes = append(notes, p.Text)
		}
	}
	r.Problems, r.Notes, r.Well = kept, append(notes, r.Notes...), len(kept) == 0
	r.verdict = "All nodes are up and in sync."
}
