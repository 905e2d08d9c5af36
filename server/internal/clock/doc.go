// Package clock has the store's clock, by which all limits are decided. It is the wall time at the
// start plus the monotonic time since. It can be set ahead, to a time found in files or heard from a
// master, but it never goes back. Any goroutine may use it.
package clock
