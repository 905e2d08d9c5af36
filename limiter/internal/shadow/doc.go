// Package shadow marks the context of a call whose decision will not be enforced.
//
// The middleware sets the mark in shadow mode, and the Prometheus observer reads it, so that calls
// which would have been refused are not counted as refusals.
package shadow
