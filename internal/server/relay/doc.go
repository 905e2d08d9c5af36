// Package relay takes the clients of standalone-port to the master of a cluster.
//
// A new connection waits until there is a master. If that is this node, the server takes the
// connection over. Otherwise the relay opens a link to the master's ordinary port, logs in as a node,
// and sends a [Request]. The master accepts it only if it may decide on all slots, and then treats the
// link as a new connection that has not logged in. No byte of the client is sent before that. So there
// is never a second hop, an outdated route does no harm, and the client gets none of the node's rights.
//
// From then on the relay copies bytes, without parsing or resending any. It has one small
// buffer for each direction, and a peer that does not read makes the other one wait.
//
// When the master changes or this node stops, the relay ends its output to the master. The master
// answers the commands that it has executed, drops an incomplete one, and closes the link. The relay
// delivers those replies, and then closes the client's connection without a reset. It gives up on a
// master that stays silent meanwhile.
//
// The route follows the cluster's map. A node that cannot trust its map, as when its disk hangs, asks
// all other nodes instead, so its clients still reach the master.
//
// The relay also connects to the master without a client, three times in each cluster-node-timeout,
// so that a node that cannot relay is not ready.
package relay
