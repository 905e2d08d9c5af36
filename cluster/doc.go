// Package cluster is the map of a cluster that speaks Redis Cluster's protocol: which nodes there are, who owns each of the 16,384
// slots, and where the slots that move are going. It does no I/O and knows no clock.
//
// # The map is the state of a log
//
// A [Topology] changes by a [Change] only, and all nodes apply the same changes in the same order: package consensus has them agreed on
// by a majority. So all nodes pass through the same maps, and no two of them ever disagree about what a map says, only about how far
// they have got. In Redis each node has its own opinion, and the greater epoch wins; here epochs are kept for those who read them.
//
// A change that can't be made leaves the map as it is. Its error is what Redis replies to the same command.
//
// # Who decides on a key
//
// A [View] is the map as seen by one node with its settings. [View.Judge] decides about a command in the order of Redis's
// getNodeByQuery: carry it out, refuse it, or tell the client where to go. Most calls need no more than a look at [Served].
//
// While a slot moves from A to B, A decides on the keys that it has, and B on all others, but only for clients that A has sent there
// with ASK. No key is born at A meanwhile, so its number of keys only falls. When A has none left, the slot is given to B.
//
// # Who takes over
//
// A replica is eligible to take over from a master that is down if its settings allow it, it has synced since it last started, and it
// had not lost its master for longer than cluster-replica-validity-factor allows. A restarted replica is eligible too if it saw its
// master shut down, since it is then known to have all the data. After a master and all its replicas have crashed, none is eligible.
//
// The lowest replica-priority wins, then the newest data, and then a disk that works. If any replica is eligible, one that is not can
// still win, provided that its data is newer and its priority is the same or lower. See successor.go.
//
// # Jobs
//
// A [Job] moves ranges of slots at once, as CLUSTER MIGRATION does. For each batch of slots the target first takes in
// copies of all keys, while the source answers nobody about them, and then becomes the owner by one entry. Until then the source has lost
// nothing: if anything goes wrong, it just goes on. An entry that comes late, from an attempt that was given up, has no effect, for it names the
// entry with which its attempt began.
//
// redis-cli moves one key at a time with MIGRATE instead. A MIGRATE that times out, or has the option COPY, can leave a copy of the key
// at the target. If the original is then deleted, that copy brings the key back once the slot has moved.
package cluster
