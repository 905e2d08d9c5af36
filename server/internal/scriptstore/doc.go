// Package scriptstore makes the scripts of SCRIPT LOAD outlive a restart and a failover, because some
// limiters load theirs only once.
//
// The stored scripts are those that are pinned in the cache, so EVALSHA does not come here unless it
// fails. Only a master changes them, and replicas copy each change. Scripts of EVAL, and those that a
// client loads on a replica, are only cached.
package scriptstore
