// Package policycmd answers the commands on policies: CL.CHECK, CL.CHARGE, CL.USAGE, CL.RESET,
// CL.ASSIGN, CL.UNASSIGN and CL.POLICY. It keeps the server's policy file loaded, and counts decisions
// by policy and limit. Package policy says which limits apply, and the engine decides on each.
//
// All keys of an identity have one hash tag, so a command runs on one shard, and is atomic there.
//
// CL.CHECK takes two steps, so that a batch can preload its keys. Prepare needs no shard, and assumes
// that the identity has no assignments, as most have none. The decision looks that up, and chooses the
// limits again if it was wrong.
package policycmd
