// Package redischeck says whether cellserver can replace a running Redis, Valkey or Dragonfly. It is
// `cellserver check URL`.
//
// It sends only commands that read, and that cellserver has too, so one run cannot change the answer
// of the next. What cellserver supports comes from the packages command, config, acl and keyspace.
//
// A finding is an obstacle, something that could not be seen, or a note. The answer is yes only if
// there are none of the first two kinds. A yes also lists what is left to check by hand.
//
// # The answer
//
// A finding that is in the way makes the answer No. These are in the way:
//
//   - A command that cellserver lacks, even if its calls failed, and caching by CLIENT TRACKING.
//     Commands of tools and handshakes only get a note.
//   - A key of another type than string, a string or a name that is too long, and a database above 15,
//     or above 0 in a cluster.
//   - Any function, and a module that is not redis-cell and does not come with Redis or Valkey.
//   - A setting or an ACL user that cellserver refuses.
//
// Otherwise the answer is Unknown in these cases:
//
//   - A server refuses one of the check's commands, is loading its data, or does not answer within 10
//     seconds. Managed services refuse CONFIG, ACL and MODULE, so what those show is left to check by
//     hand. So is a replica that is out of reach, if its master refuses CONFIG.
//   - Nobody has called CL.THROTTLE. On a Redis without redis-cell, a write such as INCR or SET counts
//     too.
//   - The sample has ended, and INFO shows keys that may not be limits or short strings.
//   - The server is a cellserver already.
//
// Redis 8 counts its keys by type and size, so there a sample can miss only an overlong name. Older
// versions and Valkey count only the keys that never expire. For eviction, Redis counts each string in
// the sample as recently used.
//
// # Permissions
//
// On Redis 7.0 or later, the check can run as a user with only these rules. That user can read Redis's
// passwords with CONFIG GET, so it should be deleted afterwards.
//
//	%R~* +info +ping +select +scan +type +strlen +config|get +acl|list +cluster|nodes
package redischeck
