// Package nodelist acts on cluster-nodes, the list of all nodes that a cluster is meant to have.
//
// A node that is in no cluster joins that of the others, or founds it (join.go), and takes its
// role (role.go). A node that is asked to stop can wait until the cluster can do without it
// (leave.go, mayleave.go). For both, each node tells its state in INFO (state.go).
//
// The list gives a role only to a node that has none yet, so it never undoes a failover. The cluster
// can do without a node once the others have a majority of the voters, a copy of its keys, and the
// replicas that writes require. A node does not wait if all others are stopping or down too, or if it
// has itself been unable to serve for 30 seconds.
//
// A node that joins asks whoever is at the addresses of the list. A node that leaves finds the others
// as the cluster bus does, by their IP addresses as well as their names, and checks their IDs.
package nodelist
