// Package usage reads from the store how much a caller has used, for cellgate explain.
//
// It sends only commands that change nothing. It has a connection of its own, since package limiter
// neither tells how far a limit is overdrawn nor decides without charging.
package usage
