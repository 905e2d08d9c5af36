// Package migrate moves keys to another server for MIGRATE, and keeps the connections for that.
//
// A key is deleted here only once the target has it in its latest state. In a cluster a key is marked
// while it is on its way, and routing makes calls on it wait: see [Migrator.InTransit]. Outside a
// cluster calls go on, and a key that has changed meanwhile is sent again, or deleted there too.
//
// A decision by a policy needs all keys of its caller, so they move together, whichever one is named. A
// ticket moves with its first caller.
//
// Keys are touched only between two passes of their shard's loop, and no loop waits for the network.
package migrate
