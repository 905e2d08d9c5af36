// Package eviction chooses which keys a full server loses, so that a flood of new names evicts its own.
//
// The worth of keys of different limits cannot be compared, but it can be seen who is adding keys. So the
// choice has three steps:
//
//  1. The Groups that the History blames most, until they take a seventh of the memory. A group that has
//     added keys to a full server has a debt, and goes first. Next are those that have grown most lately.
//  2. Within a group, the lowest Level that has more than its share. The shares leave a new caller room in
//     which to reach its limit.
//  3. Within that, the keys that have spent least, except those that are Recent.
//
// A group is one limit of a policy, its bans, or other keys whose names begin alike and that have about as
// long left. Groups are separate in each database.
//
// No part of a table can stand for the whole: a flood can be in another database, table or shard, and
// with a hash tag in a few segments. So each shard takes a Census, which samples all its segments, and
// Choose goes by those of all shards. Growth is the difference between two censuses. So it costs a call
// nothing, and keys that only come and go do not count. A server that is under three quarters full takes no
// census, and has no history.
//
// The history is not stored. A replica keeps its own, and a server that starts full waits for the next new
// keys. It takes a group with four fifths of the memory for what a flood has left, unless its keys have
// spent a tenth, or outlive the new ones.
//
// The server does not know how much a key has spent if it came from SET, from Redis or from a
// slot's move, until its next charge. Within its group, such a key is kept like one that is half spent.
package eviction
