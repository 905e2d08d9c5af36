// Package policymemory remembers what the store last said about policies, so that an outage leaves
// plans, assignments, blocks and bans in force.
//
// It has a fixed size. The rules themselves are its owner's: R is whatever that has parsed them into.
package policymemory
