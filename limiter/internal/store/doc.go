// Package store sends commands to cellserver for package limiter: in batches, and
// without making a caller wait for the server past its deadline.
//
// Each master has one connection and one circuit breaker, so a master that stalls holds up no other. A
// caller who finds the connection idle writes its Call and reads the reply itself. Calls that arrive meanwhile
// are written together, and read by whoever is reading; see queue.go and read.go. A caller whose deadline
// passes leaves, and the connection stays. Its command is dropped if it was not written yet.
//
// A refusal for lack of memory concerns one command, so it does not count against the breaker.
//
// A command is sent again after MOVED, ASK and TRYAGAIN, with which a server says that it did nothing. If
// the master closes the connection, it is sent again too if the closing notice says the same. Without that
// notice, a decision is repeated once, and a charge never. If a cluster's master takes no connection, the
// command goes to the one that has replaced it; see reconnect.go.
//
// The same kind of connection reads the cluster's slot map, and asks Sentinels by Redis's guidelines for
// their clients.
//
// Locks are taken in this order: a conn's mu, its writing, its socket's mu.
package store
