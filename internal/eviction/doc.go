// Package eviction chooses which keys a full server loses. It shares the memory by a fixed rule, and looks
// only at the keys that exist now. So a restart, a failover and the order of events change no choice.
//
//  1. The class. A key's Life is up to an hour, up to a day, or longer, and these share the memory as 1 to 3
//     to 12. The class that takes the greatest multiple of its share loses keys. One class always has at least
//     its share, so a class that is within its own loses none. Under volatile-short only Short keys are looked
//     at, and they are all in one class.
//  2. The limit that is largest in that class. A limit is one limit of a policy, its bans, or the other keys
//     whose names have the same constant prefix.
//  3. The keys that have spent least: first by their Level, and then by their count or the time that they have
//     left, to within an eighth. The lower levels keep some room, in which a new caller can reach its limit.
//     Keys that are Recent stay.
//
// No part of a table can stand for the whole: a flood can be in another database, table or shard, and
// with a hash tag in a few segments. So each shard takes a Census, which samples all its segments, and
// Choose goes by those of all shards. A server that has room takes none. The manual's bounds leave room
// for the error of the samples.
//
// The server does not know how much a key has spent if it came from SET, from Redis or from a
// slot's move, until its next charge. Within its group, such a key is kept like one that is half spent.
// The number in a plain string says nothing: it may be what is spent, what is left, or a time.
package eviction
