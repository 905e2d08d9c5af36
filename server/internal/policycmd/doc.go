// Package policycmd answers the commands on policies: CL.CHECK, CL.CHARGE, CL.MCHECK, CL.RESERVE,
// CL.SETTLE, CL.USAGE, CL.RESET, CL.ASSIGN, CL.UNASSIGN, CL.SCAN and CL.POLICY. It keeps the server's
// policy file loaded, counts decisions by policy and limit, and logs changes to identities. Package
// policy says which limits apply, and the engine decides on each.
//
// All keys of an identity have one hash tag, so a command runs on one shard, and is atomic there. Callers
// that share a hash slot share a shard too. A call on others runs while it holds all their shards.
//
// In a batch, CL.CHECK takes steps, so that the calls wait for memory together. Prepare parses it, and
// needs no shard. Announce preloads the identity's assignments. Preload chooses the limits by them, and
// preloads their counters. The decision chooses again only if the assignments have changed meanwhile.
//
// # Tickets
//
// A ticket is in one of three states, and each command has one effect in each:
//
//	state    CL.RESERVE                       CL.SETTLE
//	unknown  decides; if it passes: open      charges the whole cost: settled
//	open     renews the ticket and its leases books the difference, frees the places: settled
//	settled  nothing                          nothing
//
// An open or settled ticket becomes unknown when its key expires or is evicted.
//
// An open ticket has a record in each hash slot of its callers, with what it has taken from them. So
// CL.USAGE and CL.RESET find a caller's reservations in the caller's own shard. The record of the first
// caller names the other slots, and its key alone remains when the ticket is settled. The engine has an
// index from each caller to its records.
package policycmd
