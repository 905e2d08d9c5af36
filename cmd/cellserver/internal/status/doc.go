// Package status is cellserver status.
//
// It finds the nodes, reads INFO from all of them at once, and does so again a second later for the rates.
// The problems follow from those readings alone, without I/O. Nodes get only INFO and CLUSTER NODES.
//
// A node judges its own state, and sends each problem whole in INFO health. This package adds what only an
// observer of several nodes can see, such as a node that is down, replaced or behind. That includes the problems
// of the whole group, of which each node's group_problem fields have only a part.
//
// For a node that does not say whole_problems:1, this package reads the facts from INFO and has package problem
// judge them. That is a node of 1.1.0, or a Redis during a migration. An older cellserver is reported as unreadable.
package status
