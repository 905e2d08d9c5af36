// Package upgrade tests that what a release stored or accepted still works. It has only tests.
//
// Each folder in testdata is named after a release's commit and holds what that release's binary
// wrote: a snapshot (rdb), an append-only file (aof), a rewritten configuration (conf), an ACL file
// (acl) and, since 09dd83c, the directories of a cluster (node0 to node2). Beside the files,
// want.txt has that binary's own answers about their contents. No answer changes before the year 2050.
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
