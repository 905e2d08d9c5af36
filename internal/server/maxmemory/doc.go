// Package maxmemory keeps a server within maxmemory: it says how much memory counts, makes room by packing and evicting, says
// what a full server has no room for, and tells the log. It knows shards, but neither loops nor connections.
//
// Only memory in use counts: the entries of all shards, the memory of clients, cached scripts, and what the server used before
// its first client. Garbage and the Go runtime's own reserves do not count. This keeps the figure steady, but maxmemory has to
// leave room for them.
//
// Whoever is about to add keys to a shard first calls [Governor.MakeRoom] for it. That works in steps of some microseconds and
// usually for no longer than evictTime, so that clients hardly wait. The server keeps executing calls meanwhile, as Redis does.
// Before the governor evicts or reports a shortage, it drops the cached scripts that are spare, and packs the tables, which
// frees the space of the keys that are gone.
//
// Under volatile-short, the keys that are never evicted may fill maxmemory but for two shares and the room that is reserved for
// the counters of assigned callers (shortage.go). Clients' buffers do not count for that, so they cost only short keys. Under any
// other policy, a server is full when it exceeds maxmemory and cannot evict enough. While there is a [Governor.Shortage], the
// server runs the calls that may need room under an undo log.
package maxmemory
