// Package placeline has the reservations of one process wait for places in the order of their arrival.
//
// The store has no queue for places, and tells nobody when one is free. So the first call in a line asks
// at once when this process has freed a place, and otherwise polls. A call books nothing while it waits.
//
// By that alone a busy process would keep its places for ever. So while the limit is full, a process now
// and then yields: it leaves a quarter of its places free for an eighth of a job's time. A process without
// a place polls often enough to find those, and one that has a place polls once in a job's time. Yielding
// leaves about 2% of the places' time unused.
//
// A process with a single place yields it after each job for which it had to wait, so that such processes
// take turns. That leaves up to 4% unused. Otherwise it yields after every eighth job, or sooner if a call
// with the timeout of its own calls could not wait so long.
package placeline
