// Package upgrade tests that what a release stored or accepted still works. It has only tests.
//
// For each release, a folder in testdata is named after its commit and holds what its binary
// wrote: a snapshot (rdb), an append-only file (aof), a rewritten configuration (conf), an ACL file
// (acl) and, since 09dd83c, the directories of a cluster (node0 to node2). Since 236b8b6 there is
// also a policy file with assignments, bans and counters (policies), since 6c4dbd8 one with billing
// days and top-ups (billing), and since 8be4364 one with open and settled tickets, places and top-ups
// with a period (tickets). Beside the files, want.txt has that binary's own answers about their
// contents. No answer changes before the year 2050. The last two were written with the store's clock
// in 2051, so that they can hold a month's counters, top-ups and leases.
//
// At level all, the tests also take a release from git's history. Its server replicates with this
// one, and its Go, Python and Node libraries call this one through the programs in testdata/clients.
//
// Never edit or regenerate a fixture: if one no longer opens, the server needs a migration. To add
// a release, extend record_test.go by whatever new things it can store, and run
//
//	old=$(mktemp -d)
//	git archive COMMIT | tar -x -C "$old"
//	go -C "$old" build ./cmd/cellserver
//	go test -tags record ./internal/upgrade -run TestRecord -release COMMIT -binary "$old/cellserver"
//
// The tests find the new folder by themselves.
package upgrade
