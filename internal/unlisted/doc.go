// Package unlisted carries the news of a proxy that nobody has listed, from the code that finds a client's
// address to the Limiter.
//
// The news travels within the caller's key, because a program may build its key from that address in any
// way, and only a call that is counted by the address is wrong.
package unlisted
