// Package consensus keeps a node's map of its cluster, and has it changed. Package cluster says what a map is.
//
// A node begins as the only one of a cluster of its own. Its map is in a file, which has each change before anybody is told of it.
//
// When nodes meet, their map becomes the state of a log that they share. The log is hashicorp/raft's, which has each entry agreed on by a
// majority of the voters; docs/dev/decisions/0011-raft.md says why. Whichever node is asked for a change passes it on to the leader, and
// answers when it has the entry itself. The leader also decides who votes.
//
// Nodes reach each other over the ports of the clients: package server opens the connections, and this one says what they carry.
//
// A node works with the nodes of the last release, and refuses older ones: see releases.go. It reads the
// files of every release.
//
// # Voters and leases
//
// A cluster of one or two nodes has one voter, one of three or four has three, and a larger one has
// five. The leader grants each master a lease for one node timeout, which the master keeps renewing.
// Without a majority there is no leader, so all leases expire and every call fails. A failover takes
// about two seconds longer if the master was also the leader.
//
// The only voter of two nodes passes its vote to the other node when it shuts down cleanly. So if both
// are stopped, starting only one may not be enough.
//
// # Failures
//
// If a master and the leader have different node timeouts, the longer one applies. A master whose lease
// runs out in the middle of a call closes that connection instead of replying. A restarted master keeps
// its slots only if its files lack nothing, which takes appendfsync always, a disk that worked, and no
// skipped calls. If its replicas have restarted too, the node with the latest revision gets them.
//
// When all nodes get SIGTERM, the replicas wait up to 3 seconds for their master's last changes, and
// record in nodes.conf.seal that they are complete. The time after a master's last lease does not count
// against a replica, so one that was in sync can take over hours later.
//
// A slot job waits up to 300 ms for a replica of the target to confirm each batch of keys, and under
// sync-replicas until it has. No slots move to a node whose AOF is failing, or that would refuse their
// strings under limits-only.
//
// # Failing disks
//
// Each node keeps room for several hundred entries inside its Raft log, and a failover or a restart
// takes about three. A node that cannot write that log at all learns of no more changes. After the next
// election it loses its lease, and a replica takes over.
//
// A full disk does not prevent a failover, except on a copy-on-write file system such as ZFS or
// Btrfs, which needs free space for every write. If a master's disk hangs, a replica takes over within
// three node timeouts. If a master stalls in a script, the failover undoes the script's writes.
//
// Under appendfsync always or stop-writes-on-bgsave-error yes, a master with a failing disk refuses
// even decisions. So under these settings, a replica with a failing disk declines to take over from a
// master that is stopping, and refuses CLUSTER FAILOVER. It does obey CLUSTER FAILOVER FORCE.
//
// The cluster still promotes such a replica if its master fails or restarts, and no other replica has
// copied as much. Calls then get MISCONF. Wait until the old master is back and has synced as a
// replica, and then send CLUSTER FAILOVER to it.
package consensus
