// Package scriptstore makes the scripts of SCRIPT LOAD outlive a restart and a failover, because some
// limiters load theirs only once.
//
// The stored scripts are those that are pinned in the cache. Only a master changes them, and replicas copy
// each change. A script that a client loads on a replica is cached until a promotion stores it. A client's
// EVAL is only cached.
//
// A script that comes from a file or a master is compiled at its first use.
package scriptstore
