// Package denycache remembers the store's refusals for a moment, so that a caller who keeps
// retrying over its limit costs the store about one call a second.
//
// The cache has a fixed size, and a new entry replaces whichever has its place. An entry never
// outlasts the wait that the store named, so the cache refuses only calls that the store would
// refuse too, unless another process has given tokens back meanwhile.
package denycache
