// Package remote connects the commands of cellserver to a running server, a cluster or Sentinel's master.
//
// [Server.Connect] gives a client that routes and repeats commands, for those that write. A [Session]
// talks to single nodes, and gives up on each after one timeout, for those that must answer during a fault.
package remote
