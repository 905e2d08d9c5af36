// Package eviction chooses which keys a full server loses, so that a flood of new names evicts its own.
//
// Calls are free for an outsider, and so is a late expiry. Spending a limit is not. So the choice goes
// by what would be lost, in three steps:
//
//  1. The lowest Level that has more than its share of memory. The shares leave a new caller room in
//     which to reach its limit.
//  2. Within that, the largest Kinds. A kind is one limit of a policy, its bans, or other keys that
//     look alike.
//  3. Within those, the half that has spent less, except for the keys that are Recent.
//
// No part of a table can stand for the whole: a flood can be in another database, table or shard, and
// with a hash tag in a few segments. So each shard takes a Census, which samples all its segments, and
// Choose goes by those of all shards. A server that has room takes none.
//
// # Shares
//
// Keys that have spent under a tenth of their limit, or one token of three or more, have 1/12 of
// the keys' memory, apart from tickets and what is never evicted. Those under half spent have 1/4.
// Bans and all other keys are protected, and have the rest. Kinds are separate in each database.
// Outside policies, keys are of one kind by their type, and by whether they have an hour, a day or
// more left. The shares come from samples, and the manual's bounds leave room for that.
//
// The server does not know how much a key has spent if it came from SET, from Redis or from a
// slot's move, until its next charge. It protects such a key, and counts it as a budget if it had
// over an hour left.
package eviction
