// Package lifecycle decides whether a server is a master or a replica, and how it shuts down. It has
// no I/O, clock or goroutine. [State.Step] takes an [Event], and returns the next state and the actions
// that the server must perform, in order. Most actions that take time end with another event.
//
// A state has two axes, its [Role] and its [Phase]. Every role can occur in every phase, since the
// cluster may promote or demote a node until its loops end.
//
// # Roles
//
//	role             follows   waiting   only        leads to
//	Master           no        nobody                AwaitingReplica, Pausing, Replica
//	AwaitingReplica  no        writes    standalone  Demoting; Master after an abort
//	Demoting         yes       writes    standalone  Replica; Master after an abort
//	Pausing          no        all new   cluster     PausedMaster; Master or Replica if it stalls
//	PausedMaster     no        all       cluster     PausedReplica; Master if nobody takes over
//	PausedReplica    yes       all       cluster     Replica; PausedMaster if promoted again
//	Replica          yes       nobody                Master; Replica of another master
//
// These invariants hold for roles:
//
//   - State.Master is set exactly in the roles that follow, and State.Failover exactly in those in
//     which only writes wait.
//   - State.Master changes only with a BecomeReplica or BecomeMaster action. The events that can cause
//     one are sent with all shards held. So every change of a key is either the server's own or its
//     master's, and nothing is written between comparing a replica's offset and following that replica.
//   - Whenever clients stop waiting, there is a WakeClients action.
//   - An event of an earlier FAILOVER has no effect on a later one.
//
// # Phases
//
//	phase          the server                                     leads to
//	Serving        has not been asked to stop                     AwaitingPeers, Saving
//	AwaitingPeers  waits until the cluster can do without it      Serving, and then Saving
//	Saving         completes its files                            Committed, Unsaved; back
//	Unsaved        looks for another server that has its keys     Committed; back
//	Committed      waits for the program to call Shutdown         HandingOver, Redirecting, Draining
//	HandingOver    has a replica take over                        Redirecting
//	Redirecting    passes on its clients and the Raft leadership  Draining
//	Draining       accepts nobody, and sends the last replies     Stopped
//	Stopped        has no loops any more
//
// These invariants hold for phases:
//
//   - Before Committed, a shutdown can fail, and then leaves no trace. Requests may overlap, and the
//     phase is that of the most advanced one. The first to succeed decides how the server ends.
//   - From Committed on, the phase only advances. A program that calls Shutdown by itself skips all
//     phases up to Committed, and Abort skips to Draining.
//   - AnnounceEnd and Drain each happen at most once.
//   - A replica never takes over from a stopping master while it is Unsaved, and does not begin to once
//     it is Committed. Otherwise each of the two could count on the other to keep the keys.
//
// The files in testdata are scenarios, and a good place to start reading.
package lifecycle
