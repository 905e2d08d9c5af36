// Package gate decides on a request's descriptors, whichever protocol brought them.
//
// [Plan] finds the rules and keys, and [Gate.Decide] charges them in up to four steps:
//
//  1. Hits that a descriptor brings itself are a cost that has arisen already. They are charged, or
//     given back, whatever the answer, and may overdraw a limit.
//  2. The ordinary rules are charged all or nothing.
//  3. The store's policies that rules name are charged, all or nothing for each identity.
//  4. Each rule in shadow or quota mode is charged by itself, since it may be over without refusing
//     the request.
//
// Once a request is refused, the later steps only read their limits, and step 3 is left out, since
// asking can start a ban. If step 3 or 4 refuses it, what steps 2 to 4 have taken is given back. The
// usual request has only step 2 or 3, which is one call to the store.
package gate
