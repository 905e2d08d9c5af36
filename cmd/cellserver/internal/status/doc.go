// Package status is cellserver status.
//
// It finds the nodes, reads INFO from all of them at once, and does so again a second later for the rates.
// The problems follow from those readings alone, without I/O. Nodes get only INFO and CLUSTER NODES.
//
// INFO health has the causes that a server knows, its errors of the last minute, and how it differs from
// other nodes. Nodes up to 0.7.0 lack that section, so each problem is also found from Redis's fields
// where that is possible.
package status
