// Package revision tells which of two copies of a master's keys is the later one, whatever has happened
// to the nodes and their clocks. Only keys that come from a cluster have revisions.
//
// A revision travels with the keys: in a full resync, in a snapshot, and in each write to the AOF. So
// files that are cut short, or come from an older backup, have an earlier one.
package revision
