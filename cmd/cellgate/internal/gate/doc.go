// Package gate decides on a request's descriptors, whichever protocol brought them.
//
// [Plan] finds the rules and keys, and [Gate.Decide] charges them in up to three steps:
//
//  1. Hits that a descriptor brings itself are a cost that has arisen already. They are charged, or
//     given back, whatever the answer, and may overdraw a limit.
//  2. The ordinary rules, and the store's policies that rules name, are charged all or nothing.
//  3. Each rule in shadow or quota mode is charged by itself, since it may be over without refusing
//     the request. If the request passes, the windows of a shadow rule that is over are then debited.
//
// Step 3 comes before step 2 if the first descriptor is in quota mode, so that a caller who is refused
// never holds the tokens of those listed later. Once a request is refused, the later steps only read
// their limits, and leave out policies, since asking can start a ban. What steps 2 and 3 have taken is
// then given back. The usual request has only step 2, which is one command for each hash slot.
// So in a cluster, the descriptor of the narrowest caller should come first.
//
// One call to the store holds at most 64 limits, and a policy counts as 16.
package gate
