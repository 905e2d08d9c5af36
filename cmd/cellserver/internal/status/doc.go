// Package status is cellserver status.
//
// It finds the nodes, reads INFO from all of them at once, and does so again a second later for the rates.
// The problems follow from those readings alone, without I/O. Nodes get only INFO and CLUSTER NODES.
//
// INFO health has the causes that a server knows, its errors of the last minute, and how it differs from
// other nodes. For some problems it has only the kind, so this package finds and words those from the fields of
// INFO. A Redis, as during a migration, lacks that section. A cellserver before the last release is reported as unreadable.
package status
