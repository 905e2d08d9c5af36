// Package waitline has one process serve its waiting calls in the order of their arrival.
//
// A limit has a line while calls that it has refused are waiting. A new call with that limit joins the
// line without asking the store, so cheap calls cannot starve an expensive one. A call stands in one
// line at a time, and so holds up only those that need the limit which it is waiting for.
package waitline
