// Package clock has the store's clock, by which all limits are decided. It is the wall time at the
// start plus the monotonic time since. It can be set ahead, to a time found in files or heard from
// another server. It goes back only in a cluster, at a moment when the node keeps none of its keys.
// Any goroutine may use it.
package clock
