// Package problem has what a server, its console and cellserver status must agree on: the form of a
// problem, its kinds and their thresholds. [Facts.Judge] finds and words the problems of a server's own state.
//
// Something is a problem if callers get no decisions or wrong ones, now or after a failover. Anything else
// that is worth knowing is a note.
package problem
