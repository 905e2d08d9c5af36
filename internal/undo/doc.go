// Package undo lets cellgate take back a decision of the limiter that a later one overrules.
//
// A reservation would do that too, but needs a second round trip for each request that passes. A call
// that can be undone gets a ticket for a few seconds, which nobody settles unless the call is undone.
package undo
