// Package nodelist acts on cluster-nodes, the list of all nodes that a cluster is meant to have.
//
// A node that is in no cluster joins that of the others, or founds it (join.go), and takes its
// role (role.go). A node that is asked to stop can wait until the cluster can do without it
// (leave.go, mayleave.go). For both, each node tells its state in INFO (state.go).
//
// A node that joins asks whoever is at the addresses of the list. A node that leaves finds the others
// as the cluster bus does, by their IP addresses as well as their names, and checks their IDs.
package nodelist
