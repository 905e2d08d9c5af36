package cluster

import (
	"cmp"
	"slices"
)

// maxVoters is how many nodes agree on each change of the map. More would tolerate more failures at a time, and make each change wait for
// more of them.
const maxVoters = 5

// Voters returns the IDs of the nodes that are to vote on changes: an odd number, since one more would only be one more to wait for. The
// leader, which asks, is always one of them. Then come nodes that can be reached before those that can't, those on hosts without other
// voters, those that vote already, and last masters before replicas. So a node which fails is replaced and nothing else changes, and
// a master may be left without a vote.
func (t *Topology) Voters(leader string, now []string) []string {
	left := slices.Clone(t.nodes)
	hosts := make(map[string]int)
	rank := func(a, b Node) int {
		return cmp.Or(
			first(a.ID == leader, b.ID == leader),
			first(!a.Failed, !b.Failed),
			cmp.Compare(hosts[a.Host], hosts[b.Host]),
			first(slices.Contains(now, a.ID), slices.Contains(now, b.ID)),
			first(a.IsMaster(), b.IsMaster()),
			cmp.Compare(a.ID, b.ID))
	}
	count := min(len(left), maxVoters)
	if count%2 == 0 {
		count--
	}
	var voters []string
	for len(voters) < count {
		best := slices.MinFunc(left, rank)
		voters = append(voters, best.ID)
		hosts[best.Host]++
		left = slices.DeleteFunc(left, func(n Node) bool { return n.ID == best.ID })
	}
	return voters
}

// first puts what holds before what does not.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
