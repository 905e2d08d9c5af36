// Package topology keeps a node's map of its cluster, and has it changed. Package cluster says what a map is.
//
// A node begins as the only one of a cluster of its own. Its map is in a file, which has each change before anybody is told of it.
//
// When nodes meet, their map becomes the state of a log that they share. The log is hashicorp/raft's, which has each entry agreed on by a
// majority of the voters; docs/dev/decisions/0011-raft.md says why. Whichever node is asked for a change passes it on to the leader, and
// answers when it has the entry itself. The leader also decides who votes.
//
// Nodes reach each other over the ports of the clients: package server opens the connections, and this one says what they carry.
//
// # Files
//
//	record.go store.go machine.go    the file; the Raft directory; the log's state
//	reserve.go                       room for the log on a full disk
//	stream.go transport.go commit.go raft's connections and calls
//	grumble.go steady.go             what raft logs, and its votes
//	group.go reign.go leader.go      a node's part in the log, and what its leader does
//	bus.go cargo.go connections.go   what nodes say to each other
//	handshake.go dial.go addressbook.go discover.go
//	                                 finding a node, and checking which one was reached
//	digests.go                       comparing the nodes' configuration
//	member.go                        what a node knows
//	publish.go change.go give.go progress.go jobs.go lease.go handover.go meet.go leave.go
//	                                 changes; slots move; the right to decide; coming together and parting
//	briefing.go                      what leaders have told of the master, and of outages
//	stall.go writes.go               a server that makes no progress
//	recover.go generation.go         going on after a majority is lost
//	serve.go open.go announce.go     answering others; the beginning and the end
package topology
