// Package scriptstore makes the scripts of SCRIPT LOAD outlive a restart and a failover, because some
// limiters load theirs only once.
//
// The stored scripts are those that are pinned in the cache. Only a master changes them, and replicas copy
// each change. A script that a client loads on a replica is cached until a promotion stores it. A client's
// EVAL is only cached.
//
// A script that comes from a file or a master is compiled at its first use.
//
// A master stores the most recently used scripts, up to 16 MB or half the size of the script cache, whichever
// is less. Redis 4.0 to 6.2 passes its scripts on to a replica, including the text of every EVAL, so they can
// exceed that, and the server then logs a warning. Redis 7.0 and later, and Valkey, pass on none.
package scriptstore
