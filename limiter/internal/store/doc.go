// Package store sends commands to cellserver for package limiter: in batches, and
// without making a caller wait for the server past its deadline.
//
// Each master has one connection, one queue and one circuit breaker, so a master that stalls holds
// up no other. A caller adds its Call to the queue and waits. Senders take all that is queued and
// write it as one pipeline, at once if nothing is in flight. A caller whose deadline passes leaves,
// and the connection stays. Its command is dropped if it was not written yet.
//
// A refusal for lack of memory concerns one command, so it does not count against the breaker.
//
// A command is sent again after MOVED, ASK and TRYAGAIN, with which a server says that it did nothing. If
// the master closes the connection, it is sent again too if the closing notice says the same. Without that
// notice, a decision is repeated once, and a charge never. If a cluster's master takes no connection, the
// command goes to the one that has replaced it; see reconnect.go.
//
// rueidis supplies only the connections. The cluster's slot map is kept here, because
// rueidis does not tell which master a key belongs to, and queues and breakers must know. Sentinels
// are asked here too, by Redis's guidelines for their clients.
package store
