// Package clock has the store's clock, by which all limits are decided. It is the wall time at the
// start plus the monotonic time since. It can be set ahead, to a time found in files or heard from
// another server. It goes back only in a cluster, at a moment when the node keeps none of its keys.
// Any goroutine may use it.
//
// In a cluster, a node starts at the time of its files. A replica then takes its master's time, and
// a master the time that most machines have reached.
package clock
