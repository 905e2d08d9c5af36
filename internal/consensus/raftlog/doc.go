// Package raftlog keeps the entries and the vote of a hashicorp/raft node in one bbolt file.
//
// The file has two buckets:
//
//	logs   an entry's index  ->  its raft.Log in MessagePack, with the time in Go's binary form
//	conf   a name            ->  a value of raft's stable store, such as the current term
//
// Indexes and numbers take eight bytes, in big-endian order, so the entries are sorted by index. Every
// change is one transaction, and is on disk when its method returns.
//
// This is the format of hashicorp/raft-boltdb, with which releases up to 0.9.0 read and write the file.
// It must not change, or a node could not go back to such a release.
package raftlog
