// Package upgrade tests that what a release stored or accepted still works. It has only tests.
//
// For each release, a folder in testdata is named after its commit and holds what its binary wrote
// or read, as far as it had the feature:
//
//	rdb, aof        a snapshot; an append-only file
//	snapshot-*      an AOF, and a snapshot that names it
//	conf, acl       a rewritten configuration; an ACL file
//	passwords       a password-dir
//	node0 to 2      a cluster of two masters and a replica
//	stopped0 to 2   a master and two replicas that were stopped together
//	revised0 to 2   the same with revisions and two databases, and one replica that is behind
//	levels          keys of each eviction level
//	policies        a policy file with assignments, bans and counters
//	billing         billing days and top-ups
//	tickets         open and settled tickets, places, and top-ups with a period
//	resets          the stored time of a reset, and tickets from before and after it
//	scripts*        stored scripts, and records that load, drop and flush them
//	origin-*        a master and its replica, and another server that started empty before them
//	short           keys with each mark of a short limit, and long keys that expire as soon
//	billing-times   billing days with a time
//	notes           the notes on moved usage: a fresh month, the end of a trial, and a lowered burst
//	killed*         what kill -9 leaves of a server without settings, in its first run and after a restart
//
// Beside the files, want.txt has that binary's own answers about their contents. No answer changes
// before the year 2050. Billing, tickets, resets, short and notes were written with the store's clock
// in 2051, so that they can hold a month's counters, top-ups, leases and keys of an hour.
//
// At level all, the tests also take the last release from git's history. Its server replicates with this
// one, and its Go, Python and Node libraries call this one through the programs in testdata/clients.
//
// Never edit or regenerate a fixture: if one no longer opens, the server needs a migration. To add
// a release, extend record_test.go by whatever new things it can store, and run
//
//	go test -tags record ./compat_test/upgrade -run TestRecord -release COMMIT
//
// The tests find the new folder by themselves.
package upgrade
