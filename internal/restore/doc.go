// Package restore is cellserver restore: it sends the keys of RDB files to a running server or cluster.
//
// The server's own loader reads the files, and each key travels as RESTORE with its absolute expiry.
// So the server stores, saves, replicates and indexes it like any other, and sending it twice does no
// harm. Only one batch of keys is in memory at a time. The checksum is at the end of a file, so each
// file is read twice, and a pipe goes through a temporary file.
//
// An OK does not prove that a key stays: a failover can forget it, and a full server can evict it. So
// a restore succeeds only if, at its end, the replicas have everything, the masters are those of its
// start, and none of them has evicted a key.
package restore
