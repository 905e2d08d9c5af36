// Package policycmd answers the commands on policies: CL.CHECK, CL.CHARGE, CL.USAGE, CL.RESET,
// CL.ASSIGN, CL.UNASSIGN, CL.SCAN and CL.POLICY. It keeps the server's policy file loaded, counts
// decisions by policy and limit, and logs changes to identities. Package policy says which limits apply,
// and the engine decides on each.
//
// All keys of an identity have one hash tag, so a command runs on one shard, and is atomic there.
//
// In a batch, CL.CHECK takes steps, so that the calls wait for memory together. Prepare parses it, and
// needs no shard. Announce preloads the identity's assignments. Preload chooses the limits by them, and
// preloads their counters. The decision chooses again only if the assignments have changed meanwhile.
package policycmd
