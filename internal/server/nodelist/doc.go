// Package nodelist acts on cluster-nodes, the list of all nodes that a cluster is meant to have.
//
// A node that is in no cluster joins that of the others, or founds it (join.go), and takes its
// role (role.go). A node that is asked to stop can wait until the cluster can do without it
// (leave.go, mayleave.go). For both, each node tells its state in INFO (state.go).
package nodelist
