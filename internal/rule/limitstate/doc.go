// Package limitstate is the arithmetic of the limits whose state is more than one number: the
// sliding counter, the log and permits. Like package gcra it has no clock, no state and no I/O. The
// caller passes the time and the key's value, and gets back what to answer and what to store.
//
// # Format
//
// A state is an ordinary string, so files, replicas and Redis carry it as they do any other. Times
// are Unix nanoseconds and, like hashes, take 8 bytes, little-endian.
//
//	header    0xCE 0x11 | kind | version, 1
//	SLIDING   kind 'S' | period in ns | end of the window | previous uvarint | current uvarint
//	LOG       kind 'L' | 1 to 2,000 times, oldest first: one for each token taken
//	permits   kind 'P' | 1 to 1,000 of (deadline | XXH64 of the holder's id), soonest first
//	assigned  kind 'A' | 1 to 64 of (end in ms, uvarint, 0 for none | subject | value), by subject;
//	          subject and value each follow a byte with their length; cycle.go splits a billing day
//	ticket    kind 'T' | time of the reservation | four lists, each after its length:
//	          1 or more triples (XXH64 of the caller | policy | estimate),
//	          holds (index of the triple | counter | tokens taken | ns for which they count),
//	          the keys of places, and the hash slots of the ticket's other records;
//	          all numbers but the time and the hash are uvarints, and a text follows its length
//
// The first two bytes are not UTF-8, so no text is mistaken for a state. Clients can store any
// bytes, so every call checks the whole value, and answers ErrWrongType unless it is a sound state
// of its own kind and version.
//
// # The sliding counter
//
// Windows are aligned to the Unix epoch. With left nanoseconds to go in the current one,
//
//	used = ceil(previous · left / period) + current
//
// and a call passes if used + quantity <= count. A state that another period has left counts
// nothing. A state from a window that lies ahead, as a node with a faster clock leaves it, counts
// as it does at the start of that window.
//
// # The log
//
// A token taken at t counts until t + period. A call passes if the tokens that count, and its own,
// are at most count. So no stretch of one period has more than count of them.
//
// # Permits
//
// A permit counts until its deadline or its release. It is known by its holder's id, so acquiring
// twice takes one permit, and a late release frees nobody else's.
package limitstate
