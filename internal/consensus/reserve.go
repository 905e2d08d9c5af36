package consensus

import "errors"

// This file keeps room inside the Raft log's file, so that a node whose disk is full still votes, leads
// and learns of failovers. The nodes of a shard have the same keys, so their disks tend to fill up
// together, and then no healthy majority is left to do that for them.

// reserveBytes is how much room is set aside whenever less than half of it is left. Half lasts for
// several hundred entries, of which a restart or a failover takes about three.
const reserveBytes = 512 << 10

// reserveKey is among the keys of raft's stable store, which ignores those that it does not know.
var reserveKey = []byte("Reserve")

// keepReserve writes a large value and drops it. bbolt never shrinks its file, and uses the freed pages
// before it asks the file system for more. A copy-on-write file system needs room for them anyway.
func (g *group) keepReserve() error {
	if g.store.FreeBytes() >= reserveBytes/2 {
		return nil
	}
	return errors.Join(g.store.Set(reserveKey, make([]byte, reserveBytes)), g.store.Set(reserveKey, nil))
}
