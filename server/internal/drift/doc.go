// Package drift knows which other servers use other policies than this one.
//
// Each server reads its own policy file, so they can drift apart. A replica and its master, and the
// nodes of a cluster, exchange the digests of their policies every [Interval], and both sides tell
// their [Tracker] what they have heard. Package masterlink has the exchange with a master, and package
// topology that on the bus. Neither uses the replication stream or the Raft log.
//
// A server that tells no digest, such as a Redis, is never heard of here, and so never differs.
package drift
