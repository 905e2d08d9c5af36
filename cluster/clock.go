package cluster

import (
	"slices"
	"time"
)

// This file finds the cluster's time, which is the latest that a majority of the machines' clocks have
// reached. Of two clocks it takes the earlier, since that refills no limit. Leases do not depend on it.

// agreedTime returns that time in Unix nanoseconds, and how many clocks it rests on. It returns zeros if
// there are fewer than two. A node that has fallen silent still counts.
func (w *Watch) agreedTime(t *Topology, now time.Duration) (nanos int64, clocks int) {
	var times []int64
	for i := range t.nodes {
		if seen := w.nodes[t.nodes[i].ID]; seen != nil && seen.MachineTime != 0 {
			times = append(times, seen.MachineTime+int64(now-seen.heard))
		}
	}
	if len(times) < 2 {
		return 0, 0
	}
	slices.Sort(times)
	return times[(len(times)-1)/2], len(times)
}

// expectsClocks reports whether a restarted master would have to trust its own clock, although another
// node is about to report: a leader of three or more does not lead alone.
func (w *Watch) expectsClocks(t *Topology, master *sighting, now, lease time.Duration) bool {
	return master.MachineTime != 0 && len(t.nodes) >= 3 && len(w.nodes) < 2 && now-master.booted <= lease
}
